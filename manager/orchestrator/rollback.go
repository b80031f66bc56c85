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

// react pauses, or rolls back. It reports whether a rollback begins.
func (p *pass) react(cfg *swarm.UpdateConfig, st *api.UpdateStatus, state swarm.UpdateState) bool {
	task := p.sum.failedTask
	p.paused = true
	p.out.last, p.out.instead = p.reactionTo(cfg, st, state, reason.TaskFailed.About(task), "due to "+failureOf(p.view, task))
	return p.out.instead != nil
}

// reactionTo returns the changes that pause a failed update or roll it back. Only a rollback has a fallback, and is never rolled back.
func (v *serviceView) reactionTo(cfg *swarm.UpdateConfig, st *api.UpdateStatus, state swarm.UpdateState, why reason.Reason,
	because string) ([]*api.Change, fallback) {
	switch {
	case state == swarm.UpdateStateRollbackStarted:
		return v.status(st, swarm.UpdateStateRollbackPaused, why, "rollback paused "+because), nil
	case !v.rollsBackOnFailure(cfg):
		return v.status(st, swarm.UpdateStatePaused, why, "update paused "+because), nil
	case len(v.svc.PreviousSpecJson) == 0:
		return v.status(st, swarm.UpdateStatePaused, why, "update paused "+because+"; there is no previous spec to roll back to"), nil
	}

	target := cmp.Or(lineage.AfterFailure(v.view, v.svc), &lineage.RollbackTarget{Spec: v.svc.Previous})
	return v.rollbackTo(target, st, why, because)
}

// rollsBackOnFailure is true if the spec asks for that, or if its file has left the choice to Skein. A freeze stops only the latter.
func (v *serviceView) rollsBackOnFailure(cfg *swarm.UpdateConfig) bool {
	isLeftToSkein := v.rules().RollsBack == lineage.UpdateRevision(v.svc)
	return cfg.FailureAction == swarm.UpdateFailureActionRollback || isLeftToSkein && !decision.Frozen(v.view, v.svc)
}

func failureOf(view store.ReadTx, task string) string {
	text := "failure or early termination of task " + task
	if t := view.Task(task); t != nil && t.Status.GetErr() != "" {
		text += fmt.Sprintf(": %.300s", t.Status.Err) // an image that cannot be had, say
	}
	return text
}

// rollbackTo returns the changes that make an earlier spec the current one, as a new revision; tasks that still have it are clean again.
// The fallback pauses the update.
func (v *serviceView) rollbackTo(target *lineage.RollbackTarget, st *api.UpdateStatus, why reason.Reason, because string) ([]*api.Change, fallback) {
	message := revisionnote.UpdateRollbackPrefix + because
	rec := proto.Clone(v.svc.ServiceRecord).(*api.ServiceRecord)
	target.WriteTo(rec)
	put, others, warnings := lineage.Rollback{Intent: revise.BackToGood, Automatic: true, Revision: target.Revision}.WriteSpec(v.view, v.svc, rec)
	rec.PendingRollback = ""
	rec.Author, rec.Note = lineage.AuthorSkein, message
	rec.ForgetPrevious = true // as with Swarm: what failed is not what a rollback by hand returns to
	rec.UpdateStatus = &api.UpdateStatus{
		ServiceId: rec.Id, State: string(swarm.UpdateStateRollbackStarted), Started: v.now, Message: message, Reason: why.Encode(),
	}
	changes := append([]*api.Change{put}, others...)
	othersUnchanged := slices.DeleteFunc(others, func(c *api.Change) bool { return c.GetExpect() == nil })
	explanation := strings.Join(append([]string{message}, warnings...), "; ")
	changes = append(changes, decision.RecordAbout(v.svc, time.Unix(0, v.now), "rollback", explanation)...)
	return changes, func(refused error) []*api.Change { // a secret of that spec was removed, say
		pause := v.status(st, swarm.UpdateStatePaused, why, fmt.Sprintf("update paused %s; cannot roll back: %v", because, refused))
		// If only another service has changed meanwhile, the pause is refused too, and the next pass rolls back.
		return append(othersUnchanged, pause...)
	}
}
