package orchestrator

import (
	"slices"

	"skein/manager/store"
	"skein/manager/store/memberstate"
)

// This file has updates and drains obey the rule of package memberset. A member's successor is prepared like any other. Only the order
// to stop waits, so the rule is asked at the last moment and no turn has to be stored.

// memberTurns is what the orchestrator remembers about member sets.
type memberTurns struct {
	// waiting has, for each service with a member that is held, the services of its set.
	waiting map[string][]*store.Service

	// These two last for one step. All passes of a step share one view, which does not show what the earlier ones have stopped.
	services map[memberstate.Key][]*store.Service
	stopped  map[string]bool
}

// beginStep adds the services to the work whose sets may have changed.
func (m *memberTurns) beginStep(g *gathering) {
	m.services = nil
	m.stopped = nil
	hasWork := func(svc *store.Service) bool { return g.works[svc.Id] != nil }
	for id, set := range m.waiting {
		if slices.ContainsFunc(set, hasWork) {
			g.of(id).whole = true
			delete(m.waiting, id)
		}
	}
}

func (m *memberTurns) noteStop(t *store.Task) {
	if m.stopped == nil {
		m.stopped = map[string]bool{}
	}
	m.stopped[t.ID] = true
}

// heldBySet reports whether a task has to keep running for the sake of its member set. If so, its service is looked at again when the
// set changes.
func (p *pass) heldBySet(t *store.Task) bool {
	if !p.isMember || !runsWell(t) {
		return false
	}
	turns, key := &p.o.members, memberstate.SetOf(p.svc)
	if turns.services == nil {
		turns.services = memberstate.Services(p.view)
	}
	reader := memberReader{view: p.view, now: p.now, stopped: turns.stopped}
	member := reader.member(p.svc, p.view.TasksBySlot(t.ServiceID, t.Slot, ""))
	if reader.set(key, turns.services[key]).Holds(member) == nil {
		return false
	}
	if turns.waiting == nil {
		turns.waiting = map[string][]*store.Service{}
	}
	turns.waiting[p.svc.Id] = turns.services[key]
	if reader.wake != 0 {
		p.wakeAt(reader.wake)
	}
	return true
}

// repairMembers updates the members that do not serve, whatever the parallelism. The healthy ones wait for them, and where a majority
// is broken none of them can become healthy alone.
func (p *pass) repairMembers() {
	if !p.isMember {
		return
	}
	for _, s := range p.slots {
		if p.sum.shares[s.place].dirty && !slices.ContainsFunc(s.tasks, runsWell) && !p.full() {
			p.beginSlot(s)
		}
	}
}
