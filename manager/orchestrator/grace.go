package orchestrator

import (
	"time"

	"skein/manager/store"
)

// DownGraceEnd reports whether a node is down, and returns when the tasks of a service there count as lost.
func DownGraceEnd(tx store.ReadTx, svc *store.Service, nodeID string) (until time.Time, down bool) {
	rec := tx.Node(nodeID)
	since := downSince(rec)
	if since == 0 {
		return time.Time{}, false
	}
	p := pass{o: &Orchestrator{}, opts: serviceOptionsOf(svc.Spec.Labels)}
	p.o.cluster.read(tx.Cluster())
	return time.Unix(0, since).Add(p.downGrace(&knownNode{opts: nodeOptionsOf(rec)})), true
}
