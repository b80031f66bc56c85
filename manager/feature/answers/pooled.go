package answers

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
)

// A front server may keep its connections to an old task for as long as that runs, as nginx does with "keepalive". Until then the site's
// answers say nothing about the new version behind it.

const (
	// maxStopping covers the default times for draining and stopping a task.
	maxStopping = 30 * time.Second
	// redialTime is for the front server to notice that the task has gone, and to connect to a new one. A test request before that could
	// pass although the new version crashes at its first request.
	redialTime = 2 * time.Second
)

// overlappingBackends returns the changed services behind the routed one whose old tasks outlast their update. Those with routes are
// judged by their own.
func (r *review) overlappingBackends() (backends []*store.Service) {
	for _, name := range r.change.BackendsOf(r.tx, r.svc) {
		svc := r.tx.ServiceByName(name)
		if svc == nil || route.IsRouted(svc.Spec) {
			continue
		}
		if config := svc.Spec.UpdateConfig; config != nil && config.Order == swarm.UpdateOrderStartFirst {
			backends = append(backends, svc)
		}
	}
	return backends
}

// awaitsOldBackends reports whether the last test request has to wait for such a task to stop, or for its callers to redial.
func (r *review) awaitsOldBackends() bool {
	if r.change.stage().done == 0 || len(r.routes) == 0 {
		return false
	}

	for _, svc := range r.overlappingBackends() {
		if slices.ContainsFunc(r.tx.TasksByService(svc.Id), r.mayStayInPool) {
			return true
		}
	}
	return false
}

// mayStayInPool reports whether a front server may still count on a task that has been told to stop.
func (r *review) mayStayInPool(t *store.Task) bool {
	sinceChange := r.now.Sub(time.Unix(0, t.Updated))

	switch t.State {
	case api.TaskRunning:
		return t.Desired > api.TaskRunning && !isDown(r.tx.Node(t.NodeID)) && sinceChange < maxStopping
	case api.TaskShutdown:
		return sinceChange < redialTime
	}
	return false
}
