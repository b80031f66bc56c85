package overlay

import "testing"

func TestRemoteTaskCostsNoComparison(t *testing.T) {
	l := newLab(t, 2)
	h := l.hosts[0]
	before, mesh := webNetwork(Ready, Ready), webMesh(1, 2)
	after := before
	after.PutEndpoints(Endpoint{ID: "more", ServiceID: "svcweb", Node: 2, State: Ready, Addr4: addr("10.10.0.20"), Addr6: addr("fd12:3456:789a:1::20")})
	l.set(h, []Network{before}, mesh)
	// The kernel announces some things about new devices late, so one quiet round is enough.
	for range 20 {
		l.settle(h)
		l.set(h, []Network{after}, leaving(mesh, 2))
		l.set(h, []Network{before}, mesh)
		router := h.networks.routers[before.ID]
		onNode, _ := h.drift.host.changed(h.mesh.device)
		onRouter, _ := router.drift.changed(router.vx)
		if h.operations == h.drift.operations && !onNode && !onRouter {
			return
		}
	}
	t.Error("the driver takes its own changes for somebody else's")
}

func TestLocalContainerCostsNoComparisonOfTheClustersEntries(t *testing.T) {
	l := newLab(t, 2)
	h := l.hosts[0]
	l.set(h, []Network{webNetwork(Ready, Ready)}, webMesh(1, 2))
	for range 20 {
		l.settle(h)
		_, err := h.AddSandbox(t.Context(), webSandbox(1))
		l.must(err)
		l.must(h.RemoveSandbox(t.Context(), webSandbox(1).ID))
		l.must(h.reaper.WaitAll(t.Context()))
		before := h.drift.entriesCompared
		l.settle(h)
		if h.drift.entriesCompared.Equal(before) {
			return
		}
	}
	t.Error("each container makes the driver compare the routes and tables of the whole cluster")
}
