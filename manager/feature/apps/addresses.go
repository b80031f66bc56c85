package apps

import (
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/certificate"
	"skein/manager/api/cronjob"
	"skein/manager/api/health"
	"skein/manager/api/hostaddr"
	"skein/manager/api/load"
	"skein/manager/api/route"
	"skein/manager/feature/routes"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/routestate"
)

// addresses finds the routes that lead nowhere although no task has failed.
func (f *findings) addresses(tx store.ReadTx, certificates []certificate.Status) {
	f.inheritedMaintenance(tx)

	holders := map[uint32]*store.Service{
		route.HTTPPort:  portHolder(tx, route.HTTPPort),
		route.HTTPSPort: portHolder(tx, route.HTTPSPort),
	}
	anyHolder := holders[route.HTTPPort] != nil || holders[route.HTTPSPort] != nil
	for _, v := range f.services {
		v.scaledToZero(tx)
		if anyHolder {
			v.takenPorts(holders, certificates)
		}
	}
}

// inheritedMaintenance notes the routes that are closed although their own service does not say so.
func (f *findings) inheritedMaintenance(tx store.ReadTx) {
	for _, r := range routes.InheritingMaintenance(tx) {
		v := f.services[r.Service]
		if v == nil {
			continue
		}

		if v.InheritedMaintenance == nil {
			v.InheritedMaintenance = map[string]string{}
		}
		v.InheritedMaintenance[r.Name] = r.MaintenanceOf
	}
}

func (v *verdict) noteUnserved(r route.Route, why string) {
	if v.Unserved == nil {
		v.Unserved = map[string]string{}
	}
	v.Unserved[r.String()] = why
}

// scaledToZero judges a service with routes that stays without tasks until somebody starts it. One that sleeps is woken by a request.
func (v *verdict) scaledToZero(tx store.ReadTx) {
	spec := v.svc.Spec
	if adjusted.ReplicasOf(tx, v.ID, spec) > 0 || load.Autoscaled(spec) || cronjob.Is(spec) {
		return
	}
	served := slices.DeleteFunc(route.OfSpec(spec), func(r route.Route) bool { return r.Redirect != "" || v.yieldsRoute(tx, r) })
	if len(served) == 0 {
		return
	}
	why := fmt.Sprintf("it is scaled to 0, so its routes have no replica. Start it with: skein scale %s=1", v.Name)
	state := health.Degraded // Visitors get the maintenance page that they are meant to get.
	for _, r := range served {
		if !r.Maintenance && v.InheritedMaintenance[r.String()] == "" {
			state = health.Down
			v.noteUnserved(r, why)
		}
	}
	v.add(state, health.NoReplica, "%s", why)
}

// yieldsRoute reports whether an older service has the same route, and so gets its requests.
func (v *verdict) yieldsRoute(tx store.ReadTx, r route.Route) bool {
	return slices.ContainsFunc(tx.Services(), func(other *store.Service) bool {
		return v.isOfSameStack(other) && routestate.OlderFirst(other, v.svc) < 0 && slices.ContainsFunc(route.Of(other.Spec.Labels), r.Same)
	})
}

// isOfSameStack also holds for two services without a stack.
func (v *verdict) isOfSameStack(other *store.Service) bool {
	return other.Spec.Labels[api.StackLabel] == v.stack()
}

// takenPorts judges the routes whose address is answered by another app. An app's own reverse proxy may well pass the requests on.
func (v *verdict) takenPorts(holders map[uint32]*store.Service, certificates []certificate.Status) {
	state, text := health.Down, ""
	if v.publishes() {
		state = health.Degraded
	}
	for _, r := range route.OfSpec(v.svc.Spec) {
		port := uint32(route.HTTPPort)
		if certificate.UsesHTTPS(r, certificates, v.now) {
			port = route.HTTPSPort
		}
		holder := holders[port]
		if holder == nil || v.isOfSameApp(holder) {
			state = health.Degraded
			continue
		}

		fix := "Give that service a route or another port instead"
		if route.IsRouted(holder.Spec) {
			fix = "That service has a route, so remove its published port"
		}
		why := fmt.Sprintf("service %s publishes port %d, and gets its requests. %s", holder.Name, port, fix)
		v.noteUnserved(r, why)
		text = fmt.Sprintf("route %s is not served: %s", r, why)
	}
	if text != "" {
		v.add(state, health.PortTaken, "%s", text)
	}
}

func (v *verdict) isOfSameApp(other *store.Service) bool {
	return other.Id == v.ID || v.stack() != "" && v.isOfSameStack(other)
}

// portHolder returns the service that has a TCP port on all addresses of all nodes that should serve routes, or nil.
func portHolder(tx store.ReadTx, port uint32) *store.Service {
	for _, svc := range tx.Services() {
		if svc.Spec.EndpointSpec == nil {
			continue
		}
		for i, p := range svc.Spec.EndpointSpec.Ports {
			isTCP := p.Protocol == "" || p.Protocol == "tcp"
			if p.PublishedPort != port || !isTCP || hostaddr.At(svc.Spec, i) != nil {
				continue
			}
			if p.PublishMode != swarm.PortConfigPublishModeHost || runsOnAllRouteNodes(tx, svc) {
				return svc
			}
		}
	}
	return nil
}

func runsOnAllRouteNodes(tx store.ReadTx, svc *store.Service) bool {
	hasTask := map[string]bool{}
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if t.State() == api.TaskRunning {
			hasTask[t.NodeID()] = true
		}
		return true
	})
	clusterLabels := store.ClusterLabels(tx)
	return len(hasTask) > 0 && !slices.ContainsFunc(tx.Nodes(), func(n *store.Node) bool {
		return !hasTask[n.Id] && !route.Excluded(n.Labels, clusterLabels)
	})
}
