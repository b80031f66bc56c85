package placement

import (
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/memberstate"
	"skein/scheduler"
)

// This file lets a single replica that may keep files below a system path, such as /usr/share/app, prefer the node on which it last ran.
// Many such binds hold no data, so they have no record and pin nothing. Only a node that takes the task is preferred.
// A folder below /etc gets a record soon after its task has started, and from then on package volumes decides.

// prefersLastNode reports whether the rule applies to a spec while it has one replica.
func prefersLastNode(spec *swarm.ServiceSpec) bool {
	container := spec.TaskTemplate.ContainerSpec
	if container == nil || spec.Mode.Replicated == nil || spec.Labels[store.LabelVolumeHome] == "off" {
		return false
	}
	return slices.ContainsFunc(container.Mounts, func(m mount.Mount) bool { return volume.StorageOf(m).WritesSystemPath() })
}

// preferLastNode narrows a group that is tied to no node, and reports whether it has.
func (s *separation) preferLastNode(g *group, svc *store.Service) bool {
	next := g.tasks[0]
	if !s.p.requirements(s.view, next).prefersLastNode || g.shares.Exists() {
		return false
	}
	if g.Count != 1 || adjusted.Replicas(s.view, svc) != 1 {
		return false
	}

	slot := s.view.TasksBySlot(svc.Id, next.Slot, "")
	node := s.lastNodeOf(slot)
	if node == nil || stateOf(node) != scheduler.Ready || s.p.isUnfit(node.Id) {
		return false
	}
	keepsFailing := countFailures(svc, next, s.p.failures[svc.Id][node.Id], s.now) >= scheduler.TooManyFailures
	if keepsFailing || !s.p.fitsAtStart(g, slot, node.Id) {
		return false
	}

	g.require(node.Id)
	g.lastNode = node.Id
	return true
}

// lastNodeOf returns the node on which one of a slot's tasks has run last. It returns nil if a rebalance has asked the slot to leave it.
func (s *separation) lastNodeOf(slot []*store.Task) *store.Node {
	ran := slices.DeleteFunc(slices.Clone(slot), func(t *store.Task) bool { return t.Started == 0 })
	if len(ran) == 0 || s.view.TaskExtra(ran[len(ran)-1].ID).GetMoving() {
		return nil
	}
	return s.view.Node(memberstate.NodeOf(ran))
}

// fitsAtStart reports whether a node takes the one task of a group, without those tasks of its slot that must end before it starts.
func (p *Placement) fitsAtStart(g *group, slot []*store.Task, node string) bool {
	next := g.tasks[0]
	for _, old := range slot {
		endsFirst := startsAfterStop(next) || next.Desired == api.TaskReady && old.Desired > api.TaskRunning
		if held, holds := p.held[old.ID]; holds && endsFirst {
			p.setHolding(old.ID, holding{})
			defer p.setHolding(old.ID, held)
		}
	}
	return p.sched.Fits(&g.Group, p.sched.Number(node))
}
