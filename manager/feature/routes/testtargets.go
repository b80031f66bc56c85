package routes

import (
	"net/netip"
	"slices"

	"skein/manager/api/route"
	"skein/manager/store"
)

// TestTargets returns the routes of a service that may get test requests, and the nodes through which those may be sent.
func TestTargets(tx store.ReadTx, serviceID string) (testable []route.Route, nodes []*store.Node) {
	var all []route.Status // a route can inherit basic auth or an IP allowlist from another service's
	for _, svc := range tx.Services() {
		for _, r := range route.OfSpec(svc.Spec) {
			all = append(all, route.Status{Name: r.String(), Route: r, ServiceID: svc.Id})
		}
	}
	showGates(all)
	for _, s := range all {
		if s.ServiceID == serviceID && s.Testable() && len(testable) < route.MaxTested {
			testable = append(testable, s.Route)
		}
	}
	nodes, _ = serving(tx)
	clusterSize := len(tx.Nodes())
	return testable, slices.DeleteFunc(nodes, func(n *store.Node) bool {
		address, err := netip.ParseAddrPort(n.RpcAddr)
		return err == nil && !route.TestableThrough(address.Addr(), clusterSize)
	})
}
