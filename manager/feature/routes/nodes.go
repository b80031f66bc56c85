package routes

import (
	"slices"
	"strings"

	"skein/manager/api/route"
	"skein/manager/store"
)

// serving returns the nodes that answer for routes, and whether a label keeps any other from it.
func serving(tx store.ReadTx) (nodes []*store.Node, limited bool) {
	cluster := store.ClusterLabels(tx)
	for _, n := range tx.Nodes() {
		if route.Excluded(n.Labels, cluster) {
			limited = true
		} else if hasProxy(n) {
			nodes = append(nodes, n)
		}
	}
	return nodes, limited
}

// servedOn names the nodes that answer for routes, if not all are meant to.
func servedOn(tx store.ReadTx) (names string, problems []string) {
	nodes, limited := serving(tx)
	if !limited {
		return "", nil
	}
	if len(nodes) == 0 {
		return "", []string{"no ready node serves routes: choose one with: skein node update --label-add " + route.LabelNodes + "=on NODE"}
	}
	var list []string
	for _, n := range nodes {
		list = append(list, n.Hostname)
	}
	slices.Sort(list)
	return strings.Join(few(list), ", "), nil
}
