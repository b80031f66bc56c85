package placement

import (
	"cmp"
	"slices"

	"skein/scheduler"
)

// Replica is a slot that a scale-down may remove.
type Replica struct {
	Slot uint64
	Node *scheduler.Node // nil if it has none
	// Worth goes before the spread: no replica is removed while one of less worth stays.
	Worth int
}

// KeepOrder returns the indexes of replicas, ordered so that the first n are the best spread n for every n: over the placement
// preferences, outermost first, and then over nodes. Among equals the lower slot stays. It sorts once for each preference, and twice more.
func KeepOrder(req *scheduler.Requirements, replicas []Replica) []int {
	levels := len(req.Spread) + 1
	order := make([]int, len(replicas))
	paths := make([][]string, len(replicas))
	ranks := make([][]int, len(replicas)) // for each level: how many replicas of the same branch are kept before this one
	nowhere := &scheduler.Node{}
	for i, replica := range replicas {
		order[i] = i
		paths[i] = req.SpreadPath(cmp.Or(replica.Node, nowhere))
		ranks[i] = make([]int, levels)
	}
	keptFirst := func(a, b int) int {
		return cmp.Or(
			cmp.Compare(replicas[b].Worth, replicas[a].Worth),
			slices.Compare(ranks[a], ranks[b]),
			cmp.Compare(replicas[a].Slot, replicas[b].Slot),
		)
	}
	slices.SortFunc(order, keptFirst)
	// Sorting by rank lets the branches of a level take turns. Going from the nodes outwards preserves the turns within each branch.
	for depth := levels; depth > 0; depth-- {
		kept := map[string]int{}
		for _, i := range order {
			key := branch(paths[i], depth)
			ranks[i][depth-1] = kept[key]
			kept[key]++
		}
		slices.SortFunc(order, keptFirst)
	}
	return order
}
