package orchestrator

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/canarystate"
	"skein/runtime/reason"
)

// While a canary runs, every slot has a task of the old version and some have one of the new beside it. Each version gets a pass of its own that
// sees only its tasks, so restarts, drains and dead nodes are dealt with as always, and an old task is replaced by an old one.

// runBoth keeps up the tasks of both versions.
func (c *canaryPass) runBoth() {
	fresh := c.side(c.svc, c.isNew)
	if c.state.Phase == canarystate.Aborted { // and the rollback was refused
		c.endVersion(true)
	} else if t := firstFailed(fresh); t != nil {
		c.state.Abort(failureOf(c.view, t.ID))
		c.state.Reason = reason.TaskFailed.About(t.ID)
		c.save()
		return
	} else {
		c.say(reason.Canary, c.state.Message(c.settings))
	}
	room := c.o.room
	c.keepUp(c.side(c.oldService(), func(t *store.Task) bool {
		return slices.Contains(c.state.Old, t.Revision) || !c.isNew(t) && t.Desired <= api.TaskRunning
	}), len(c.slots), nil)
	if c.o.room == room && c.state.Phase != canarystate.Aborted { // else in the next pass: a slot takes one new generation at a time
		c.keepUp(fresh, c.state.Tasks(c.replicas()), &api.Restarts{Updated: true})
	}
}

// awaitsMonitor reports whether an automatic promotion must leave the old tasks running, because no new one has passed its
// monitor time. The length of the steps does not show that: the new tasks may have been down for most of it.
func (c *canaryPass) awaitsMonitor() bool {
	if c.state.Approved {
		return false
	}
	for _, t := range c.view.TasksByService(c.svc.Id) {
		if !c.isNew(t) {
			continue
		}
		passed, lookAgain := PassedMonitor(c.view, t, int64(configOf(c.svc).Monitor), c.now)
		if passed {
			return false
		}
		if lookAgain != 0 {
			c.wakeAt(lookAgain)
		}
	}
	return true
}

func firstFailed(p *pass) *store.Task {
	for _, s := range p.slots {
		if i := slices.IndexFunc(s.lost, func(t *store.Task) bool { return EndCause(t) == reason.ByApp && !p.excused(t) }); i >= 0 {
			return s.lost[i]
		}
	}
	return nil
}

// oldService is the service as if the old version were its current one, as far as a pass reads it.
func (c *canaryPass) oldService() *store.Service {
	revision := slices.Max(c.kept(c.state.Old))
	rec := &api.ServiceRecord{Id: c.svc.Id, Name: c.svc.Name, Meta: c.svc.Meta, Revision: revision}
	return &store.Service{ServiceRecord: rec, Spec: c.svc.Revs[revision], Revs: c.svc.Revs}
}

// side returns a pass over the same slots that sees only some tasks.
func (c *canaryPass) side(svc *store.Service, sees func(*store.Task) bool) *pass {
	p := c.o.newPass(c.view, svc, newSummary(svc, nil), time.Unix(0, c.now))
	p.whole, p.stored, p.sole = true, c.svc, c.sole
	for _, s := range c.slots {
		if !s.state.isSetAside() && s.newest() != nil {
			p.slots = append(p.slots, p.classify(s.place, slices.DeleteFunc(slices.Clone(s.tasks), func(t *store.Task) bool { return !sees(t) })))
			p.sum.filled.set(s.slot, true)
		}
	}
	p.loaded = len(p.slots)
	return p
}

// keepUp runs the pass of a side, and gives it tasks in at least so many slots.
func (c *canaryPass) keepUp(p *pass, slots int, inherited *api.Restarts) {
	p.sum.rate = c.sum.rate
	vacant := slices.DeleteFunc(slices.Clone(p.slots), func(s *slot) bool { return s.newest() != nil })
	for i, s := range vacant {
		if len(p.slots)-len(vacant)+i >= slots || p.full() {
			break
		}
		p.create(s, 0, inherited)
		p.out.cut()
	}
	p.withdrawSuccessors()
	p.replaceLost()
	p.moveSlots()
	p.fill()
	p.endSurplus()
	p.promote()
	c.sum.rate = p.sum.rate
	c.out.changes = append(c.out.changes, p.out.finish()...)
	for _, s := range p.slots {
		if s.wake != 0 {
			c.wakeAt(s.wake)
		}
	}
	if p.wake != 0 {
		c.wakeAt(p.wake)
	}
}
