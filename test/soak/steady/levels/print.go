package levels

import "fmt"

// PrintSample prints a row for each figure and a column for each node.
func PrintSample(s Sample) {
	fmt.Printf("  %-28s", "leader "+s.Leader)
	for _, node := range s.nodeNames() {
		fmt.Printf(" %9s", node)
	}
	fmt.Println()
	for _, figure := range s.figureNames() {
		fmt.Printf("  %-28s", figure)
		for _, node := range s.nodeNames() {
			fmt.Printf(" %9.4g", s.Nodes[node][figure])
		}
		fmt.Println()
	}
}

// PrintVerdicts returns how many figures have exceeded their limits.
func PrintVerdicts(verdicts []Verdict) (exceeded int) {
	fmt.Printf("\n%-28s %-9s %15s %9s %9s\n", "figure", "node", "after a quarter", "end", "limit")
	for _, v := range verdicts {
		fmt.Printf("%-28s %-9s %15.2f %9.2f %9.2f", v.figure, v.node, v.early, v.end, v.limit)
		if v.exceeded() {
			exceeded++
			fmt.Print("  EXCEEDED")
		}
		fmt.Println()
	}
	fmt.Printf("%d of %d figures have exceeded their limits\n", exceeded, len(verdicts))
	return exceeded
}
