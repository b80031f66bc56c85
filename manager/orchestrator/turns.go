package orchestrator

import (
	"slices"

	"skein/manager/store"
)

// turn is the place of a slot in the order of a rolling update, which risks first what serves least. Within a turn, slots go by number.
type turn uint8

const (
	turnOfBroken   turn = iota // nothing serves there, or this version has failed there
	turnOfCrashing             // its task serves, but may be between two crashes
	turnOfCrashed              // its task is young, and follows a crash of another version
	turnOfUnproven             // its task serves a version whose update has not finished
	turnOfServing
	turnOfStuck // it cannot leave a node that is down or unfit, and would hold up all that come after it

	turns
)

func (p *pass) turnOf(s *slot) turn {
	if p.isMember {
		return turnOfServing // repairMembers takes the broken ones.
	}

	if t := s.newest(); p.onFaultyNode(t) && (s.slot == 0 || !p.room().FitsElsewhere(t)) {
		return turnOfStuck
	}

	serving := slices.IndexFunc(s.tasks, func(t *store.Task) bool { return p.serves(t) && !Unhealthy(t.Status) })
	if serving < 0 || p.hasFailedBefore(s) {
		return turnOfBroken
	}

	t := s.tasks[serving]
	// The count of crashes begins anew with each version, as after a rollback.
	endedByItself := func(t *store.Task) bool { return ownEnd(p.svc, t) }
	hasCrashed := t.Restarts.GetCrashes() > 0 || slices.ContainsFunc(s.tasks, endedByItself)
	if steady := t.Started + int64(ShortLife); hasCrashed && steady > p.now {
		s.wakeAt(steady)
		if t.Restarts.GetCrashes() > 0 || p.hasCrashedLike(s, t) {
			return turnOfCrashing
		}
		return turnOfCrashed
	}

	if p.followsUnfinished() && !slices.ContainsFunc(s.tasks, p.servesLastGood) {
		return turnOfUnproven
	}
	return turnOfServing
}

// hasCrashedLike reports whether the version of a task has crashed in its slot before.
func (p *pass) hasCrashedLike(s *slot, t *store.Task) bool {
	own := p.svc.Revs[t.Revision]

	return slices.ContainsFunc(s.tasks, func(other *store.Task) bool {
		spec := p.svc.Revs[other.Revision]
		return ownEnd(p.svc, other) && own != nil && spec != nil && p.facts(spec).version.Fingerprint == p.facts(own).version.Fingerprint
	})
}

// onFaultyNode reports whether a task has a node that is down or unfit.
func (v *serviceView) onFaultyNode(t *store.Task) bool {
	if t.NodeID == "" {
		return false
	}
	n := v.node(v.view, t.NodeID)
	return n != nil && (!v.reachable(t) || n.rec.Conditions().Unfit())
}

// nextDirty takes the slot whose turn has come.
func (m *summary) nextDirty() (place, bool) {
	for current := range turns {
		isDue := func(at place) bool { return m.shares[at].dirty && m.shares[at].turn == current }
		if at, ok := m.dirty[current].next(isDue); ok {
			return at, true
		}
	}
	return place{}, false
}
