package routes

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store"
)

// maxNamed bounds lists of nodes and of their problems, because the status of every route repeats them.
const maxNamed = 3

// serving returns the nodes that answer for routes, and whether a label keeps any other from it.
func serving(tx store.ReadTx) (nodes []*store.Node, limited bool) {
	cluster := store.ClusterLabels(tx)
	for _, n := range tx.Nodes() {
		if route.Excluded(n.Labels, cluster) {
			limited = true
		} else if feature.IsReady(n) {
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
	return strings.Join(abbreviate(list), ", "), nil
}

// nodeProblems returns a line for each problem of the proxies, with the nodes that have it.
func (t *term) nodeProblems(tx store.ReadTx) (lines []string) {
	clusterLabels := store.ClusterLabels(tx)
	hostnamesByProblem := map[string][]string{}
	for _, n := range tx.Nodes() {
		latest := t.reports[n.Id]
		if !latest.fresh() || route.Excluded(n.Labels, clusterLabels) {
			continue
		}
		for _, problem := range latest.Problems {
			hostnamesByProblem[problem] = append(hostnamesByProblem[problem], n.Hostname)
		}
	}

	for _, problem := range slices.Sorted(maps.Keys(hostnamesByProblem)) {
		hostnames := hostnamesByProblem[problem]
		slices.Sort(hostnames)
		lines = append(lines, fmt.Sprintf("%s: %.200s", strings.Join(abbreviate(hostnames), ", "), problem))
	}
	return abbreviate(lines)
}

// abbreviate replaces the end of a long list by "N more", in place. A single further item stays, since "1 more" would save nothing.
func abbreviate(list []string) []string {
	if len(list) <= maxNamed+1 {
		return list
	}
	return append(list[:maxNamed], fmt.Sprintf("%d more", len(list)-maxNamed))
}
