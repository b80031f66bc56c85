package orchestrator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/manager/store/revisionnote"
	"skein/runtime/reason"
)

// react pauses, or rolls back. A rollback is never rolled back.
func (p *pass) react(cfg *swarm.UpdateConfig, st *api.UpdateStatus, state swarm.UpdateState) bool {
	return p.reactTo(cfg, st, state, reason.TaskFailed.About(p.sum.failedTask), "due to "+failureOf(p.view, p.sum.failedTask))
}

// reactTo is react for any cause. It reports whether a rollback begins.
func (p *pass) reactTo(cfg *swarm.UpdateConfig, st *api.UpdateStatus, state swarm.UpdateState, why reason.Reason, because string) bool {
	p.paused = true
	switch {
	case state == swarm.UpdateStateRollbackStarted:
		p.setStatus(st, swarm.UpdateStateRollbackPaused, why, "rollback paused "+because)
	case cfg.FailureAction != swarm.UpdateFailureActionRollback:
		p.setStatus(st, swarm.UpdateStatePaused, why, "update paused "+because)
	case len(p.svc.PreviousSpecJson) == 0:
		p.setStatus(st, swarm.UpdateStatePaused, why, "update paused "+because+"; there is no previous spec to roll back to")
	default:
		target := cmp.Or(lineage.AfterFailure(p.view, p.svc), &lineage.RollbackTarget{Spec: p.svc.Previous})
		p.rollBack(target, st, why, because)
		return true
	}
	return false
}

func failureOf(view store.ReadTx, task string) string {
	text := "failure or early termination of task " + task
	if t := view.Task(task); t != nil && t.Status.GetErr() != "" {
		text += fmt.Sprintf(": %.300s", t.Status.Err) // an image that cannot be had, say
	}
	return text
}

// rollBack makes an earlier spec the current one, as a new revision; tasks that still have it are clean again. If that is refused, the update
// pauses.
func (p *pass) rollBack(target *lineage.RollbackTarget, st *api.UpdateStatus, why reason.Reason, because string) {
	message := revisionnote.UpdateRollbackPrefix + because
	rec := proto.Clone(p.svc.ServiceRecord).(*api.ServiceRecord)
	target.WriteTo(rec)
	put, others, warnings := lineage.Rollback{Intent: revise.BackToGood, Automatic: true, Revision: target.Revision}.WriteSpec(p.view, p.svc, rec)
	rec.PendingRollback = ""
	rec.Author, rec.Note = lineage.AuthorSkein, message
	rec.ForgetPrevious = true // as with Swarm: what failed is not what a rollback by hand returns to
	rec.UpdateStatus = &api.UpdateStatus{
		ServiceId: rec.Id, State: string(swarm.UpdateStateRollbackStarted), Started: p.now, Message: message, Reason: why.Encode(),
	}
	p.out.last = append([]*api.Change{put}, others...)
	othersUnchanged := slices.DeleteFunc(others, func(c *api.Change) bool { return c.GetExpect() == nil })
	explanation := strings.Join(append([]string{message}, warnings...), "; ")
	p.out.last = append(p.out.last, decision.RecordAbout(p.svc, time.Unix(0, p.now), "rollback", explanation)...)
	p.out.instead = func(refused error) []*api.Change { // a secret of that spec was removed, say
		pause := p.status(st, swarm.UpdateStatePaused, why, fmt.Sprintf("update paused %s; cannot roll back: %v", because, refused))
		// If only another service has changed meanwhile, the pause is refused too, and the next pass rolls back.
		return append(othersUnchanged, pause...)
	}
}
