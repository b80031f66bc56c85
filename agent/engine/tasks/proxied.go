package tasks

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"skein/overlay/diag"
	"skein/overlay/ident"
)

// untimedRequest is what a request gets whose route has no timeout.
const untimedRequest = 5 * time.Minute

// proxied knows the connections of the nodes' proxies to a task. A proxy closes its idle ones when the task leaves rotation, so each that
// is left is an open request, however silent or talkative.
type proxied struct {
	nodes map[netip.Addr]bool
	ports []uint32
	time  time.Duration // that the requests get if no label names one; 0: as other clients
}

func (r *routeTable) proxied(task string) (p proxied) {
	e := r.of(task)
	service := e.service()
	if len(service.Routes) == 0 {
		return p
	}
	tables := r.tables.Load()
	pool, err := netip.ParsePrefix(tables.MeshPool)
	if err != nil {
		return p
	}
	p.ports, p.nodes = e.ports, map[netip.Addr]bool{}
	for index := range tables.Mesh.Nodes.Keys() {
		p.nodes[ident.NodeAddr(pool, index)] = true
	}
	for _, route := range service.Routes {
		if service.StreamGrace > 0 { // without it a WebSocket would use all of that time
			p.time = max(p.time, cmp.Or(route.Timeout, untimedRequest))
		}
	}
	return p
}

func (p proxied) isRequest(s diag.Socket) bool {
	return s.State == diag.Established && p.nodes[s.Remote.Addr()] && slices.Contains(p.ports, uint32(s.Local.Port()))
}
