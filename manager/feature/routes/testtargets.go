package routes

import (
	"net/netip"
	"slices"

	"skein/manager/api/route"
	"skein/manager/store"
)

// OfService returns the routes of a service, with the passwords and allowlists that stand before them.
func OfService(tx store.ReadTx, serviceID string) []route.Status {
	var all []route.Status
	for _, svc := range tx.Services() {
		// A route can inherit basic auth or an IP allowlist from another service's. Other routes are not worth parsing: a deploy asks
		// for each of its services in each pass.
		if svc.Id != serviceID && !namesGate(svc.Spec.Labels) {
			continue
		}
		for _, r := range route.OfSpec(svc.Spec) {
			all = append(all, route.Status{Name: r.String(), Route: r, ServiceID: svc.Id})
		}
	}
	showGates(all)
	return slices.DeleteFunc(all, func(s route.Status) bool { return s.ServiceID != serviceID })
}

// namesGate reports whether some route in a service's labels has a password or an allowlist, or turns one off.
func namesGate(labels map[string]string) bool {
	for key := range labels {
		if route.IsGate(key) {
			return true
		}
	}
	return false
}

// TestTargets returns the routes of a service that may get test requests, and the nodes through which those may be sent.
func TestTargets(tx store.ReadTx, serviceID string) (testable []route.Status, nodes []*store.Node) {
	for _, s := range OfService(tx, serviceID) {
		if s.Testable() && len(testable) < route.MaxTested {
			testable = append(testable, s)
		}
	}

	nodes, _ = serving(tx)
	clusterSize := len(tx.Nodes())
	return testable, slices.DeleteFunc(nodes, func(n *store.Node) bool {
		address, err := netip.ParseAddrPort(n.RpcAddr)
		return err == nil && !route.TestableThrough(address.Addr(), clusterSize)
	})
}
