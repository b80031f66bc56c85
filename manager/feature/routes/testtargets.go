package routes

import (
	"net/netip"
	"slices"

	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/routestate"
)

// OfService returns the routes of a service, with the passwords, allowlists and maintenance that stand before them.
func OfService(tx store.ReadTx, serviceID string) []route.Status {
	services := slices.Clone(tx.Services())

	// A route can inherit from another service's. Outside maintenance, only routes with basic auth or an IP allowlist are worth parsing:
	// a deploy asks for each of its services in each pass.
	if !slices.ContainsFunc(services, isInMaintenance) {
		services = slices.DeleteFunc(services, func(svc *store.Service) bool { return svc.Id != serviceID && !namesGate(svc.Spec.Labels) })
	}
	return slices.DeleteFunc(withGates(services), func(s route.Status) bool { return s.ServiceID != serviceID })
}

// InheritingMaintenance returns the routes that the maintenance of another route covers.
func InheritingMaintenance(tx store.ReadTx) []route.Status {
	services := tx.Services()
	if !slices.ContainsFunc(services, isInMaintenance) {
		return nil
	}
	return slices.DeleteFunc(withGates(services), func(s route.Status) bool { return s.MaintenanceOf == "" })
}

// withGates returns the routes of some services, with what they inherit from each other.
func withGates(services []*store.Service) []route.Status {
	var all []route.Status
	for _, svc := range slices.SortedFunc(slices.Values(services), routestate.OlderFirst) {
		for _, r := range route.ForStatus(svc.Spec) {
			all = append(all, route.Status{Name: r.String(), Route: r, Service: svc.Name, ServiceID: svc.Id})
		}
	}

	showGates(all)
	return all
}

// isInMaintenance reports whether a label of a service closes some of its routes.
func isInMaintenance(svc *store.Service) bool {
	for key, value := range svc.Spec.Labels {
		if route.BeginsMaintenance(key, value) {
			return true
		}
	}
	return false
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
