// This file decides what becomes of running tasks that their health check has given up. A few are ended by their nodes, and replaced
// like any task that failed. When most replicas fail together, the cause is probably something that they share, and ending them would
// only add an outage. They keep serving then, and one slot at a time tries whether a new task does better.

package orchestrator

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/reason"
	"skein/scheduler"
)

// sameOutage is how long before the first task turned unhealthy a slot may have lost its last task, and still count as a replacement
// that has failed. A slot that was given up last week must not keep the others from being replaced.
const sameOutage = 10 * time.Minute

// Triage is the decision on the unhealthy tasks of one service. It follows from the store alone, so a new leader comes to the same.
type Triage struct {
	// The slots whose task passes its check, whose task fails it, and that wait for a task to become healthy.
	Passing, Failing, Missing int
	// Orders has one for each unhealthy task, by id.
	Orders map[string]api.UnhealthyOrder

	unhealthy []*store.Task   // in the order in which they became so
	beside    map[string]bool // unhealthy tasks that serve until their successor does
	trying    bool            // a slot with a failing task has a replacement that is not healthy
	inTheWay  *store.Task     // an unhealthy task whose successor finds no room beside it
}

// Replicas is the number of slots that say something about the health check.
func (tr *Triage) Replicas() int { return tr.Passing + tr.Failing + tr.Missing }

// Widespread reports whether most of several replicas are not healthy.
func (tr *Triage) Widespread() bool { return tr.Replicas() > 1 && tr.Failing+tr.Missing > tr.Passing }

// Unhealthy reports whether a status is that of a task that goes on running although its health check has given it up.
func Unhealthy(status *api.TaskReport) bool { return checkOf(status) == reason.CheckUnhealthy }

func checkOf(status *api.TaskReport) reason.Check {
	if status.GetReason() == "" || api.TaskState(status.State) != api.TaskRunning {
		return reason.CheckPassing
	}
	return status.Why().Check
}

// TriageOf reads all tasks of a service, so ask only when one of them is Unhealthy.
func TriageOf(view store.ReadTx, svc *store.Service, now time.Time) *Triage {
	return New().newPass(view, svc, newSummary(svc, nil), now).triage()
}

// leavesUnhealthy reports whether a task is replaced start-first for its health check. From there on that is a move like any other.
// If the task recovers first, its successor is surplus and is ended.
func (p *pass) leavesUnhealthy(s *slot, t *store.Task) bool {
	if !Unhealthy(t.Status) || p.svc != p.stored {
		return false
	}
	s.blocked = true // its turn depends on the other slots
	return p.triage().beside[t.ID]
}

func (p *pass) triage() *Triage {
	if p.triaged != nil {
		return p.triaged
	}
	tr := &Triage{Orders: map[string]api.UnhealthyOrder{}, beside: map[string]bool{}}
	p.triaged = tr
	slots := map[place][]*store.Task{}
	for _, t := range p.view.TasksByService(p.svc.Id) {
		if t.Desired < api.TaskRemove {
			slots[p.placeOf(t)] = append(slots[p.placeOf(t)], t)
		}
		if Unhealthy(t.Status) && p.serves(t) {
			tr.unhealthy = append(tr.unhealthy, t)
		}
	}
	if len(tr.unhealthy) == 0 {
		return tr
	}
	// The choice of a task must not change when further ones turn unhealthy, or two would be ended.
	slices.SortStableFunc(tr.unhealthy, func(a, b *store.Task) int { return cmp.Compare(a.Version, b.Version) })
	for _, tasks := range slots {
		p.countChecks(tr, tasks)
	}
	for _, t := range tr.unhealthy {
		tr.Orders[t.ID] = p.orderFor(tr, t)
		p.noteSuccessor(tr, t, slots[p.placeOf(t)])
	}
	if tr.Widespread() && tr.Missing == 0 && !tr.trying {
		p.chooseTrial(tr, slots)
	}
	return tr
}

// countChecks counts the slot with these tasks. One that lacks a node says nothing.
func (p *pass) countChecks(tr *Triage, tasks []*store.Task) {
	newest := tasks[len(tasks)-1]
	passing := slices.ContainsFunc(tasks, func(t *store.Task) bool { return p.serves(t) && checkOf(t.Status) == reason.CheckPassing })
	coming := newest.Desired <= api.TaskRunning && !noRoom(newest) && !OnDownNode(p.view, newest)
	switch {
	case passing:
		tr.Passing++
	case slices.ContainsFunc(tasks, p.serves):
		tr.Failing++
	case coming || slices.ContainsFunc(tasks, tr.failedInOutage):
		tr.Missing++
	}
}

func (tr *Triage) failedInOutage(t *store.Task) bool {
	return EndCause(t) == reason.ByApp && t.Updated > tr.unhealthy[0].Updated-int64(sameOutage)
}

func (p *pass) orderFor(tr *Triage, t *store.Task) api.UnhealthyOrder {
	newVersion := isUpdating(p.svc) && !p.rollsBack() && ofThisUpdate(p.svc, t) // its failure is what the update has to see
	switch {
	case newVersion || p.svc.Job() || tr.Replicas() <= 1:
		return api.UnhealthyOrder_END_AT_ONCE
	case tr.Widespread():
		return api.UnhealthyOrder_KEEP_SERVING
	}
	return api.UnhealthyOrder_END_UNLESS_WELL
}

// noteSuccessor finds a replacement that an unhealthy task already has among the tasks of its slot.
func (p *pass) noteSuccessor(tr *Triage, t *store.Task, tasks []*store.Task) {
	next := tasks[len(tasks)-1]
	if next == t {
		return
	}
	if next.Desired > api.TaskRunning { // it was called off, or the restart policy allows no further one
		tr.trying = tr.trying || tr.failedInOutage(next)
		return
	}
	tr.beside[t.ID] = next.Restarts.GetMoved() != 0 && p.mayTryBeside(t)
	if noRoom(next) {
		tr.inTheWay = cmp.Or(tr.inTheWay, t)
	} else if !p.serves(next) {
		tr.trying = true
	}
}

// chooseTrial picks the one task that is replaced.
func (p *pass) chooseTrial(tr *Triage, slots map[place][]*store.Task) {
	for _, t := range tr.unhealthy {
		if tr.Orders[t.ID] != api.UnhealthyOrder_KEEP_SERVING {
			return // this one is replaced anyway
		}
	}
	for _, t := range tr.unhealthy {
		tasks := slots[p.placeOf(t)]
		newest := tasks[len(tasks)-1]
		replaced := tr.beside[t.ID] && p.serves(newest)
		if replaced || !p.wouldRestart(t) || tr.inTheWay != nil && tr.inTheWay != t {
			continue
		}
		if tr.inTheWay == nil && p.mayTryBeside(t) && !ownEnd(p.svc, newest) {
			tr.beside[t.ID] = true
		} else {
			tr.Orders[t.ID] = api.UnhealthyOrder_END_UNLESS_WELL
		}
		return
	}
}

// mayTryBeside reports whether a task may be replaced start-first. During an update or a canary, a slot's second task is theirs.
func (v *serviceView) mayTryBeside(t *store.Task) bool {
	return v.drainOrder() == swarm.UpdateOrderStartFirst && !isUpdating(v.svc) && v.slotTakesTasks(t)
}

// slotTakesTasks is false for the task of a global service on a node that gets no new ones.
func (v *serviceView) slotTakesTasks(t *store.Task) bool {
	n := v.node(v.view, t.NodeID)
	return t.Slot != 0 || n.node.State == scheduler.Ready && v.matches(v.svc.Revision, &n.node)
}

// wouldRestart reports whether a running task would get a successor if it failed now.
func (p *pass) wouldRestart(t *store.Task) bool {
	attemptsLeft := hasAttemptsLeft(p.svc, t) || !p.continues(t)
	return restartPolicyOf(p.svc, t).Condition != swarm.RestartPolicyConditionNone && attemptsLeft && p.slotTakesTasks(t)
}
