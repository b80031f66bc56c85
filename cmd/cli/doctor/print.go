package doctor

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"skein/cmd/cli/output"
	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/printable"
)

// findingTable serves --filter, --quiet and --format. People get printFindings, which cuts nothing.
var findingTable = output.Table[checkup.Finding]{
	Header: []string{"OBJECT", "SEVERITY", "CHECK", "CAUSE"},
	Row:    func(f checkup.Finding) []string { return []string{f.Object, f.Severity, f.Check, f.Cause} },
}

// maxAlike keeps advice that holds for a hundred services from hiding the problems.
const maxAlike = 3

func printFindings(w io.Writer, found []checkup.Finding) error {
	const unbroken = 0 // for logs, and for commands, which are pasted
	width := output.Width(w)

	var b strings.Builder
	lines := func(width int, prefix string, texts ...string) {
		for _, text := range texts {
			if text != "" {
				b.WriteString(output.Wrap(printable.Line(prefix+text), width) + "\n")
			}
		}
	}
	total, seen := map[string]int{}, map[string]int{}
	for _, f := range found {
		total[f.Severity+f.Check]++
	}
	for _, f := range found {
		kind := f.Severity + f.Check
		if seen[kind]++; f.Severity == checkup.Advice && len(total) > 1 && seen[kind] > maxAlike {
			if seen[kind] == total[kind] {
				fmt.Fprintf(&b, "ADVICE %d more: skein doctor --filter severity=advice --filter check=%s\n\n", total[kind]-maxAlike, f.Check)
			}
			continue
		}
		if f.Fix.Done {
			f.Severity, f.Fix = "fixed", checkup.Fix{}
		}
		lines(width, strings.ToUpper(f.Severity)+" "+f.Object+": ", f.Cause)
		lines(width, "  ", f.Details...)
		lines(unbroken, "  | ", f.Logs...)
		lines(unbroken, "  "+howToRun(f.Fix)+": ", f.Fix.Command)
		lines(width, "  ", f.Fix.Note)
		b.WriteString("\n")
	}
	if isAllClear(found) {
		b.WriteString("No problem found.")
	}
	_, err := fmt.Fprintln(w, strings.TrimSpace(b.String()))
	return err
}

// isAllClear reports whether nothing is broken or switched off. An app that was scaled to 0 or is starting does not fail the command, but it is down.
func isAllClear(found []checkup.Finding) bool {
	for _, f := range found {
		switchedOff := slices.ContainsFunc(f.Conditions, func(code string) bool { return health.Code(code).IsDeliberate() })
		if switchedOff || f.Check == string(health.Starting) {
			return false
		}
	}
	return !checkup.HasProblem(found)
}

func howToRun(f checkup.Fix) string {
	how := "Run"
	if len(f.Needs) > 0 {
		how = "Set " + strings.Join(f.Needs, " and ") + ", and run"
	}
	if f.Node != "" {
		how += " on " + f.Node
	}
	if f.Safe != "" {
		how += ` "skein doctor --fix", or`
	}
	return how
}
