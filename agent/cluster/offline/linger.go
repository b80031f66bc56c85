package offline

import (
	"maps"
	"time"

	"skein/agent"
	"skein/manager/api"
)

// The leader's own machine may have paused. So the last endpoints of a service stay in rotation for as long as a leader would leave them.

// lingering returns a function that reports whether an endpoint of a dead node stays. The caller holds mu.
func (g *Guard) lingering(t agent.Table) func(*api.TaskEndpoint) bool {
	nodeOf := func(ep *api.TaskEndpoint) string { return t.Nodes.Get(ep.NodeIndex).GetNodeId() }

	servedElsewhere := map[string]bool{}
	for id, ep := range t.Endpoints.All() {
		if ep.State == ready && !g.ended[id] && !g.dead[nodeOf(ep)] {
			servedElsewhere[ep.ServiceId] = true
		}
	}

	return func(ep *api.TaskEndpoint) bool {
		linger := time.Duration(t.Services.Get(ep.ServiceId).GetLingerMillis()) * time.Millisecond
		return ep.State == ready && !servedElsewhere[ep.ServiceId] && time.Since(g.silentSince[nodeOf(ep)]) < linger
	}
}

// ageLingering reports whether the time of an endpoint may have ended since the last look.
func (g *Guard) ageLingering() bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	lingered := len(g.silentSince) > 0
	maps.DeleteFunc(g.silentSince, func(_ string, since time.Time) bool { return time.Since(since) >= api.MaxLinger })
	return lingered
}
