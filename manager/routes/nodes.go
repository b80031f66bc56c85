package routes

import (
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/runtime/errkind"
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

// beforeGates reports whether a node's version answers routes, and knows neither route.LabelNodes nor route.AnyHost.
func beforeGates(n *store.Node) bool {
	return n.FeatureLevel >= api.LevelDeploys && n.FeatureLevel < api.LevelGates
}

// CheckNodeLabels refuses new labels of a node that turn routes off where an older version would not follow.
func CheckNodeLabels(tx store.ReadTx, n *store.Node, labels map[string]string) error {
	cluster := store.ClusterLabels(tx)
	return checkExclusion(tx, n, route.Excluded(n.Labels, cluster), route.Excluded(labels, cluster))
}

// CheckClusterLabels is the same for new labels of the cluster.
func CheckClusterLabels(tx store.ReadTx, labels map[string]string) error {
	old := store.ClusterLabels(tx)
	for _, n := range tx.Nodes() {
		if err := checkExclusion(tx, n, route.Excluded(n.Labels, old), route.Excluded(n.Labels, labels)); err != nil {
			return err
		}
	}
	return checkExclusion(tx, &store.Node{}, route.Excluded(nil, old), route.Excluded(nil, labels)) // one that joins later
}

func checkExclusion(tx store.ReadTx, n *store.Node, before, after bool) error {
	switch level := tx.Cluster().GetFeatureLevel(); {
	case before || !after:
	case level < api.LevelGates:
		return api.LevelTooLow("label %s=off needs feature level %d, the cluster has %d", route.LabelNodes, api.LevelGates, level)
	case beforeGates(n):
		return errkind.Precondition("label %s=off: node %s has an older version, which would go on answering routes: upgrade it first", route.LabelNodes, n.Hostname)
	}
	return nil
}
