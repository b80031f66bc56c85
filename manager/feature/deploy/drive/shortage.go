// This file decides whether a deploy is to blame for the tasks that a service lacks. It is not if they had no node before it began, or
// lost their node since. It is if it asks for larger tasks, or more of them, than the cluster has room for.

package drive

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// FootingOf returns how a service stands now. svc is nil if it does not exist yet.
func FootingOf(tx store.ReadTx, svc *store.Service) *ledger.Footing {
	f := &ledger.Footing{Nodes: countUsableNodes(tx)}
	if svc == nil {
		return f
	}
	f.Wanted, f.NoNode = servicestatus.CountSlots(tx, svc)
	return f
}

func countUsableNodes(tx store.ReadTx) int {
	usable := 0
	for _, n := range tx.Nodes() {
		if n.Availability == string(swarm.NodeAvailabilityActive) && n.Status.GetState() != string(swarm.NodeStateDown) {
			usable++
		}
	}
	return usable
}

// neededSlots returns for how many slots a deploy has to find room: those that had a node before, and all that it adds.
func neededSlots(f ledger.Footing, asked int) int {
	kept := min(asked, f.Wanted-f.NoNode)
	added := max(0, asked-f.Wanted)
	return kept + added
}

// lostNode reports whether a node has died or was drained since a deploy began.
func lostNode(f ledger.Footing, tx store.ReadTx, began time.Time) bool {
	diedSince := func(n *store.Node) bool {
		return n.Status.GetState() == string(swarm.NodeStateDown) && n.Status.Since > began.UnixNano()
	}
	return countUsableNodes(tx) < f.Nodes || slices.ContainsFunc(tx.Nodes(), diedSince)
}

// excusesShortage reports whether the deploy is not to blame for the slots of a service that have no node.
func (p *pass) excusesShortage(st *ledger.Step, svc *store.Service, status servicestatus.Status) bool {
	if !st.Stake().IsResponsible() {
		return true
	}
	if svc.Job() || st.Footing == nil { // A job has to do all its work, and without a footing nothing shows an excuse.
		return false
	}
	before := *st.Footing
	lostNode := lostNode(before, p.tx, p.Started)
	if p.State == project.RollingBack && !st.Finishes {
		return lostNode || status.Placed >= neededSlots(before, min(status.Wanted, before.Wanted))
	}
	if st.Inherited && before.Nodes == len(p.tx.Nodes()) {
		// No node is missing, so the shortage is that of the failed deploy before. Repeating that deploy must not make it good.
		before.NoNode = 0
	}
	asked := status.Wanted
	if replicas, ok := ledger.ReplicasOfSpec(p.target.Services[st.Name].Spec); ok {
		asked = min(asked, replicas) // a person or the autoscaler has added the rest
	}
	if status.Placed >= neededSlots(before, asked) {
		st.Footing.Fitted = true
	}
	return st.Footing.Fitted || lostNode && asked <= before.Wanted
}

// awaitedSlots returns how many slots must be ready before a step starts that depends on the service. A service that the deploy changes
// needs at least one: its new tasks would fail without their database, and the version would be blamed.
func awaitedSlots(s servicestatus.Status, dependent *ledger.Step) int {
	if s.Wanted > 0 && dependent.Stake().IsResponsible() {
		return max(1, s.Wanted-s.Excused)
	}
	return s.Wanted - s.Excused
}
