package apps

import (
	"slices"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/project"
	"skein/manager/api/specfields"
	"skein/manager/diagnose"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
)

// This file names the last change of a service as the likely cause of a crash loop that began with it. A version that crashes after its
// monitor time has passed its deploy, and nothing rolls it back.

// crashHistory is what this leader has seen of the crash loops of one service. The store cannot tell when a loop began: it keeps only
// the last few tasks, and a new version counts its restarts anew.
type crashHistory struct {
	revision uint64
	// followsCalm says that the service was seen without a crash loop at the last look before that revision.
	followsCalm bool
	loopsSince  time.Time // zero: it had none at the last look
}

// crashHistories has the history of each service, by id.
type crashHistories struct {
	mu        sync.Mutex
	byService map[string]crashHistory
}

// note takes in the verdicts of all services.
func (all *crashHistories) note(verdicts map[string]*verdict) {
	all.mu.Lock()
	defer all.mu.Unlock()

	next := make(map[string]crashHistory, len(verdicts))
	for _, v := range verdicts {
		h, isKnown := all.byService[v.ID]
		if h.revision != v.svc.Revision {
			h.revision = v.svc.Revision
			h.followsCalm = isKnown && h.loopsSince.IsZero()
		}

		switch {
		case !v.Has(health.CrashLoop):
			h.loopsSince = time.Time{}
		case h.loopsSince.IsZero():
			h.loopsSince = v.now
		}
		next[v.ID] = h
	}
	all.byService = next
}

func (all *crashHistories) of(serviceID string) crashHistory {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byService[serviceID]
}

// release is for a manager that no longer leads. It will miss what happens until it leads again.
func (all *crashHistories) release() {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.byService = nil
}

// blameLastChange gives a crash loop its likely cause. latest is the newest deploy of the service's stack, or zero.
func (v *verdict) blameLastChange(tx store.ReadTx, seen crashHistory, latest project.Deploy) {
	i := slices.IndexFunc(v.Reasons, func(r health.Reason) bool { return r.Code == health.CrashLoop })
	if i < 0 || v.Reasons[i].Cause != "" {
		return // A database that is down explains the crashes better.
	}

	change := v.changeBeforeLoop(tx, seen)
	if change == nil {
		return
	}

	// Those who may only read get this text too, so it names no variable or other setting.
	switch cause := revisionnote.CauseOf(change); {
	case cause.Kind == revisionnote.Deploy && cause.DeployID == latest.ID:
		if latest.State.Done() && latest.Source != project.FromRollback {
			v.Reasons[i].Fix = "Likely cause: the last deploy, " + latest.ID + ". " + diagnose.HowToUndo(v.svc.Spec, latest)
		}
	case latest.Started.After(time.Unix(0, change.Created)):
		// A rollback would undo that later deploy, which has not changed this service.
	case cause.Kind == revisionnote.Client:
		v.Reasons[i].Fix = "Likely cause: its last update. " + diagnose.HowToUndo(v.svc.Spec, project.Deploy{})
	}
}

// changeBeforeLoop returns the service's newest revision if the crash loop began with the tasks that it has brought, and else nil.
func (v *verdict) changeBeforeLoop(tx store.ReadTx, seen crashHistory) *api.Revision {
	newest := lineage.RevisionOf(tx, v.svc, v.svc.Revision)
	before := lineage.RevisionOf(tx, v.svc, v.svc.Revision-1)
	if !seen.followsCalm || seen.loopsSince.IsZero() || newest == nil || before == nil {
		return nil
	}

	// A slow rollout can reach a replica long after the write. The window lets tasks that live for minutes crash often enough.
	rolledOut := time.Unix(0, max(newest.Created, v.svc.UpdateStatus.GetCompleted()))
	beganLater := seen.loopsSince.Sub(rolledOut) > crashWindow
	if beganLater || !lineage.ReplacesTasks(lineage.DecodeSpec(before.SpecJson), v.svc.Spec) {
		return nil
	}

	shown := endpoint.Revision{
		CreatedAt: time.Unix(0, newest.Created),
		Note:      newest.Note,
		Changes:   specfields.History(before.SpecJson, newest.SpecJson, nil),
	}
	if len(diagnose.SuspectedChanges(shown, v.now)) == 0 {
		return nil
	}
	return newest
}
