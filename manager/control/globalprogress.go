package control

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// Docker's progress display takes each node with a task in the filter _up-to-date for one that a global service has to run on. So the
// filter has to show a task for each node that should run one, and for no other.

// countsForProgress reports whether a task passes the filter _up-to-date.
func (l *lister) countsForProgress(svc *store.Service, t store.TaskRef) bool {
	if !l.upToDate(svc, t.Revision()) {
		return l.awaitsItsTurn(t)
	}
	if svc.Spec.Mode.Global == nil || l.nodesOf(svc).Wanted[t.NodeID()] {
		return true
	}

	if l.tx.Node(t.NodeID()).GetStatus().GetState() == string(swarm.NodeStateDown) {
		return len(l.nodesOf(svc).Wanted) == 0 // A service that has lost all its nodes has not converged.
	}
	return t.State() == api.TaskRunning
}

// awaitsItsTurn reports whether an update of a global service has yet to replace or end a task. That task is shown as meant to shut down.
// Otherwise the display would say "converged" in the delay after the first node, or count a node that the new constraints exclude.
func (l *lister) awaitsItsTurn(t store.TaskRef) bool {
	if !l.f.on("_up-to-date") || t.Desired() > api.TaskRunning {
		return false
	}

	svc := l.tx.Service(t.ServiceID())
	if svc == nil || svc.Spec.Mode.Global == nil {
		return false
	}

	if l.upToDate(svc, t.Revision()) {
		return l.nodesOf(svc).Excluded[t.NodeID()]
	}
	return l.nodesOf(svc).Wanted[t.NodeID()]
}

func (l *lister) nodesOf(svc *store.Service) servicestatus.GlobalNodes {
	nodes, isKnown := l.globalNodes[svc.Id]
	if !isKnown {
		nodes = servicestatus.NodesOfGlobal(l.tx, svc)
		l.globalNodes[svc.Id] = nodes
	}
	return nodes
}
