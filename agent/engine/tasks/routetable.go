package tasks

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync/atomic"

	"skein/agent"
	"skein/manager/api/route"
)

// routeTable says where routes lead. It is the table that the proxies have, and not the assignment, because routes change while tasks run.
type routeTable struct {
	tables  atomic.Pointer[agent.Tables]
	changed broadcast // the ports of a task of this node
}

// Following returns a network that passes the cluster's tables on to next, and shows the executor the routes in them.
func (x *Executor) Following(next agent.Network) agent.Network {
	return &following{next: next, routes: &x.routes}
}

type following struct {
	next   agent.Network
	routes *routeTable
	mesh   agent.Table // as passed on last
}

func (f *following) SetTables(ctx context.Context, t agent.Tables) map[string]error {
	errs := f.next.SetTables(ctx, t)
	f.routes.tables.Store(&t)
	for c := range t.Mesh.Endpoints.Since(f.mesh.Endpoints) {
		local := cmp.Or(c.New, c.Old).NodeIndex == t.NodeIndex
		if local && !slices.Equal(c.Old.GetRoutePorts(), c.New.GetRoutePorts()) {
			f.routes.changed.wake()
			break
		}
	}
	f.mesh = t.Mesh
	return errs
}

// routed is a task as one version of the table has it.
type routed struct {
	listed bool
	ports  []uint32 // for each route
	record []byte   // route.Service
}

func (r *routeTable) of(task string) routed {
	t := r.tables.Load()
	if t == nil {
		return routed{}
	}
	e := t.Mesh.Endpoints.Get(task)
	return routed{e != nil, e.GetRoutePorts(), t.Mesh.Services.Get(e.GetServiceId()).GetRoutesJson()}
}

// service returns the routes that lead to the task, with its own ports.
func (r routed) service() (s route.Service) {
	if json.Unmarshal(r.record, &s) != nil || len(s.Routes) != len(r.ports) {
		return route.Service{} // the proxies send it nothing either
	}
	for i, port := range r.ports {
		s.Routes[i].Port = uint16(port)
	}
	s.Routes = slices.DeleteFunc(s.Routes, func(r route.Route) bool { return r.Port == 0 }) // the proxies answer those themselves
	return s
}

// isLastOfOldVersion reports whether a routed task leaves an update in which, from now on, only tasks of the new version are ready.
func (r *routeTable) isLastOfOldVersion(task string) bool {
	service := r.of(task).service()
	if !service.Updating {
		return false
	}

	endpoints := r.tables.Load().Mesh.Endpoints
	own := endpoints.Get(task)
	if _, isOld := service.FormerVersions[own.GetRevision()]; !isOld {
		return false
	}

	newIsReady := false
	for other := range endpoints.Values() {
		if other.ServiceId != own.GetServiceId() || other.State != "ready" {
			continue
		}
		if _, isOld := service.FormerVersions[other.Revision]; isOld {
			return false
		}
		newIsReady = true
	}
	return newIsReady
}
