package orchestrator

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/scheduler"
)

// This file owns one rule: a stop-first global service that moves from one node to one other never runs on both. These are two slots,
// so the wait within a slot does not cover it.

// noteVacating keeps track of the nodes that a global service may no longer run on, and where its task has yet to end.
func (p *pass) noteVacating(s *slot) {
	n := p.node(p.view, s.node)
	isExcluded := n != nil && n.node.State == scheduler.Ready && s.state == slotSkipped
	if isExcluded && p.leaving(s) {
		p.sum.vacating[s.node] = true
	} else {
		delete(p.sum.vacating, s.node)
	}
}

// waitsForFormerNode reports whether a slot's task must not start yet. A service with several nodes bears several tasks, and does not wait.
func (p *pass) waitsForFormerNode(s *slot) bool {
	if len(p.sum.vacating) != 1 || p.order() != swarm.UpdateOrderStopFirst {
		return false
	}
	for _, record := range p.view.Nodes() {
		if record.Id != s.node && p.wantsNode(p.node(p.view, record.Id)) {
			return false
		}
	}

	s.blocked = true
	return true
}
