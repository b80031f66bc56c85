package orchestrator

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes/disks"
	"skein/scheduler"
)

// admitNodes gives each node that may run the service a slot, and ends what runs on nodes that may not. A node that is paused, or was not
// heard of yet, keeps what it has.
func (p *pass) admitNodes() {
	if p.whole {
		for _, rec := range p.view.Nodes() {
			at := place{service: p.svc.Id, node: rec.Id}
			if _, found := slices.BinarySearchFunc(p.slots[:p.loaded], at, func(s *slot, a place) int { return s.place.compare(a) }); !found {
				p.slots = append(p.slots, &slot{place: at})
			}
		}
	}
	for _, s := range p.slots {
		p.admit(s)
		p.noteVacating(s)
	}
}

func (p *pass) admit(s *slot) {
	if s.slot != 0 {
		p.remove(s) // left over from another mode
		return
	}
	n := p.node(p.view, s.node)
	if n == nil {
		p.remove(s) // its node was removed
		return
	}
	req := p.facts(p.svc.Spec).req
	isSuspended := n.node.State == scheduler.Ready && SuspendsGlobalTasks(n.rec.Conditions())
	isSilent := n.node.State == scheduler.Down || n.node.State == scheduler.Unknown
	s.awaitsNode = isSilent && p.wantsNode(n)

	switch {
	case req == nil || n.node.State == scheduler.Paused || n.node.State == scheduler.Unknown || isSuspended:
		if req != nil && !isSuspended && s.pulling && s.newest().State >= api.TaskAssigned {
			return // the node has the next task already, and ends the one before it for that
		}

		switch {
		case req == nil:
			s.state = slotSkipped
		case isSuspended:
			s.state = slotSuspended
		default:
			s.state = slotPaused
		}

		runs := slices.ContainsFunc(s.wanted, func(t *store.Task) bool { return t.State == api.TaskRunning })
		for _, t := range s.wanted {
			// What is not there yet would never get there, and what a former update prepared is not to run beside the other.
			if t.State < api.TaskAssigned || (runs && t.Desired == api.TaskReady && t.Revision != p.svc.Revision) {
				p.shutdown(s, t)
			}
		}
		p.out.cut()
	case n.node.State == scheduler.Down && n.downSince()+int64(p.downGrace(n)) > p.now:
		s.wakeAt(n.downSince() + int64(p.downGrace(n)))
		s.state = slotSkipped
	case n.node.State == scheduler.Drained && p.neededInDrain(s):
		s.wakeAt(p.now + int64(time.Second))
		s.state = slotSkipped
	case n.node.State != scheduler.Ready || !p.wantsNode(n):
		p.shutdown(s, s.wanted...)
		p.retireLost(s)
		s.state = slotSkipped
		p.out.cut()
	}
}

// wantsNode reports whether a global service has a slot on a node. Its constraints are orders, but an image that suits none of the nodes
// is a mistake. All slots then stay, and their new tasks wait like any that fit nowhere.
func (p *pass) wantsNode(n *knownNode) bool {
	if !p.sum.lacksPlatform {
		return p.matches(p.svc.Revision, &n.node)
	}

	anyPlatform := *p.facts(p.svc.Spec).req
	anyPlatform.Platforms = nil
	hadSlot := p.svc.Previous != nil && p.matches(p.lastGood(), &n.node)
	return hadSlot || anyPlatform.MatchesAll(&n.node)
}

func (o *Orchestrator) lacksPlatform(view store.ReadTx, svc *store.Service) bool {
	isGlobal := svc.Spec.Mode.Global != nil || svc.Spec.Mode.GlobalJob != nil
	return isGlobal && placement.LacksPlatform(view, o.facts(svc.Spec).req)
}

// platformsChanged adds the services to the work whose image has got its first node, or lost its last. That concerns all their slots.
func (o *Orchestrator) platformsChanged(view store.ReadTx, g *gathering) {
	for _, svc := range view.Services() {
		if sum := o.services[svc.Id]; sum != nil && sum.lacksPlatform != o.lacksPlatform(view, svc) {
			g.of(svc.Id).whole = true
		}
	}
}

// neededInDrain reports whether a global task must go on while its node is drained. Log shippers and proxies serve the replicated tasks
// until those have ended, and a CSI driver goes after all that use its volumes.
func (p *pass) neededInDrain(s *slot) bool {
	if disks.NeedsDriver(p.view, volume.DriverOf(p.svc.Spec.TaskTemplate.ContainerSpec).Name, s.node) {
		return true
	}
	if p.svc.Job() || !slices.ContainsFunc(s.lost, p.serves) {
		return false
	}
	replicasLeft := false
	p.view.EachTaskOfNode(s.node, func(t store.TaskRef) bool {
		replicasLeft = t.Live() && t.Slot() != 0
		return !replicasLeft
	})
	return replicasLeft
}
