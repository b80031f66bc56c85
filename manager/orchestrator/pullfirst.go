package orchestrator

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/specdefault"
	"skein/manager/lineage"
	"skein/manager/store"
)

// A stop-first update that brings another image or other mounts, or needs other room, ends a slot's task only when its successor is READY:
// it has all these by then. What cannot be had stops nothing.
// The waiting successor is told from others, as in a move, by its Restarts.Moved.

// lookAgain is when a slot that waits for others is looked at again: they are looked at alone when they change.
const lookAgain = time.Second

// untilPrepared returns the task that goes on until the slot's next one is prepared, nil if the slot need not wait: nothing runs there, or
// the next task needs nothing new and fits in place of the old one.
func (p *pass) untilPrepared(s *slot) *store.Task {
	all := slices.Concat(s.wanted, s.leave)
	i := slices.IndexFunc(all, func(t *store.Task) bool { return t.State == api.TaskRunning })
	if i < 0 {
		return nil
	}
	old := all[i]
	needsPreparing := p.otherImage(old) || !lineage.SameMounts(p.svc.Revs[old.Revision], p.svc.Spec)
	preparesFirst := needsPreparing && specdefault.UpdateConfig(p.svc.Spec.UpdateConfig).FailureAction != swarm.UpdateFailureActionContinue
	if !preparesFirst && p.mayStop(s, old, nil, swarm.UpdateOrderStopFirst) {
		return nil
	}
	return old
}

// otherImage reports whether the service names another image by now than when the task was made. Many of those that cannot be had have no digest:
// their registry did not tell one.
func (v *serviceView) otherImage(t *store.Task) bool {
	image := imageOf(v.svc.Spec)
	return imageOf(v.svc.Revs[t.Revision]) != image
}

func imageOf(spec *swarm.ServiceSpec) string {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return ""
	}
	return spec.TaskTemplate.ContainerSpec.Image
}

// pulls finds again, in a slot that such an update has begun with, the task that goes on meanwhile. It stands among those that leave.
func (p *pass) pulls(s *slot) {
	if len(s.tasks) < 2 {
		return
	}
	next := s.tasks[len(s.tasks)-1]
	if next.Desired != api.TaskReady || next.Restarts.GetMoved() == 0 || isStandIn(next) || !p.clean(next) {
		return
	}
	if p.order() == swarm.UpdateOrderStartFirst {
		return
	}
	for _, from := range []*[]*store.Task{&s.wanted, &s.leave} {
		if from == &s.leave && p.standsStill() {
			return // it moves, whether the update goes on or not
		}
		for i, t := range *from {
			goesOn := t.State == api.TaskRunning || p.isOfLastGood(t) // Beside a misfit it may have yet to start.
			if t != next && goesOn && !p.clean(t) {
				*from = slices.Delete(slices.Clone(*from), i, i+1)
				s.leave, s.pulling = append(slices.Clone(s.leave), t), true
				return
			}
		}
	}
}

// noRoom reports whether no node takes the slot's next task while the one before it runs.
func noRoom(next *store.Task) bool {
	return next.State < api.TaskAssigned && next.Status.GetErr() != ""
}

// othersDown reports whether a slot's task must go on because as many others as may be down at once are: they failed while its successor was
// prepared. It does not wait for those that do not come up.
func (p *pass) othersDown(s *slot, next *store.Task) bool {
	if p.isMember {
		return false // heldBySet decides
	}
	others := p.sum.coming
	if p.sum.shares[s.place].coming {
		others--
	}
	limit := configOf(p.svc).Parallelism
	if limit == 0 || uint64(others) < limit || p.now >= next.Restarts.GetMoved()+int64(movePatience) {
		return false
	}
	s.wakeAt(p.now + int64(lookAgain))
	return true
}
