package updates

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/feature"
	"skein/manager/feature/answers"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/runtime/backoff"
)

// This file takes a rotation to the verdict of package answers. A rotation whose update has completed is never undone, so updates are
// held open until then.

const (
	// faultMemory is for how long a fault is kept for clients that wait. The status of an update has it only if that was stopped.
	faultMemory = time.Minute
	// failedPoll lies between two looks at a rotation that has failed.
	failedPoll = time.Second
	// maxTries bounds the tries of a verdict whose write meets others, such as the progress of a service's update.
	maxTries = 10
)

// Judge has the responses of sites judge the updates of one leader.
type Judge struct {
	store  *store.Store
	source answers.Source

	mu     sync.Mutex
	handed map[string]*openSite // by stack
}

// New returns a Judge. Without a source, updates go by their tasks alone.
func New(st *store.Store, source answers.Source) *Judge {
	return &Judge{store: st, source: source, handed: map[string]*openSite{}}
}

// Feature returns the work of the leader.
func (j *Judge) Feature() feature.Feature { return feature.Feature{Name: "updates", Lead: j.lead} }

func (j *Judge) lead(ctx context.Context) error {
	return feature.Each(ctx, j.store, func(tx store.ReadTx) []string { return answers.Rollouts.Names(tx, "") }, j.drive)
}

// drive returns when the rotation of a stack is over, or the next one has taken its place.
func (j *Judge) drive(ctx context.Context, stack string) error {
	r := &run{stack: stack}
	if err := j.store.View(func(tx store.ReadTx) { r.started = answers.Rollouts.Get(tx, stack).Value.Started }); err != nil {
		return err
	}
	r.site = j.takeSite(stack, r.started)
	defer r.site.Close()
	for {
		r.site.Read(j.store, stack)
		_, err := j.store.Update(ctx, r.look)
		if err == nil {
			r.refusals = nil
		} else {
			r.refusals = append(r.refusals, err)
		}
		if r.over || len(r.refusals) > maxTries {
			return err
		}
		pause := answers.Poll
		if r.site.Send(ctx) {
			pause /= 10 // The answers may be all that the update waits for.
		} else if r.failed {
			pause = failedPoll
		}
		if err := backoff.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// run is the judging of one rotation under one leader.
type run struct {
	stack        string
	started      time.Time
	site         *answers.Site
	refusals     []error // of the last writes in a row
	failed, over bool
}

// pending collects changes, so that a look without any writes nothing.
type pending struct {
	store.ReadTx
	changes []*api.Change
}

func (p *pending) Add(changes ...*api.Change) { p.changes = append(p.changes, changes...) }

func (r *run) look(tx store.WriteTx) error {
	doc := answers.Rollouts.Get(tx, r.stack)
	rotation := &doc.Value
	r.over = doc.Version == 0 || !rotation.Started.Equal(r.started)
	if r.over {
		return nil
	}
	step := r.judgeAnswers
	r.failed = rotation.Site.Fault != nil
	if r.failed {
		step = shieldClients
	}
	writes := &pending{ReadTx: tx}
	if done := step(writes, rotation, time.Now().UTC()); done {
		answers.EndRollout(tx, r.stack)
		return nil
	}
	put := answers.Rollouts.Put(r.stack, *rotation)
	if len(writes.changes) > 0 || !bytes.Equal(put.GetPutDocument().Json, tx.Document(answers.Rollouts.ID(r.stack)).Json) {
		tx.Add(answers.Rollouts.Expect(r.stack, doc.Version), put)
		tx.Add(writes.changes...)
	}
	return nil
}

func (r *run) judgeAnswers(tx store.WriteTx, rotation *answers.Rollout, now time.Time) (done bool) {
	if changedByOthers(tx, r.stack, rotation) {
		return true
	}
	change := answers.Change{Stack: r.stack, Services: map[string]answers.Phase{}}
	judged := map[string]answers.Progress{} // by service id
	allDone, tasksToCome := true, false
	for id := range rotation.Revisions {
		svc := tx.Service(id)
		p := answers.ProgressOf(tx, svc, rotation.Started, now)
		change.Services[svc.Name] = p.Phase
		if p.Phase != answers.Left {
			judged[id] = p
			allDone = allDone && p.Phase == answers.Done
			tasksToCome = tasksToCome || p.Moving && p.Phase != answers.Ready
		}
	}
	if len(judged) == 0 {
		return true
	}
	heard := r.site.Look(tx, &rotation.Site, change, now)
	if rotation.Site.Fault != nil {
		r.fail(tx, rotation, now)
		return false
	}
	for id, p := range judged {
		if p.Moving || tasksToCome || len(heard.Waits) > 0 {
			heard.KeepUpdating(id)
		}
	}
	heard.Hold(tx, rotation.ServiceIDs())
	return allDone && len(heard.Waits) == 0
}

// fail stops the updates that are to blame for the rotation's fault, and lets the others go on.
func (r *run) fail(tx store.WriteTx, rotation *answers.Rollout, now time.Time) {
	fault := rotation.Site.Fault
	fault.Cause.Message += `. To undo the rotation, run "` + rotation.Undo + `"`
	rotation.Failed = now
	rotation.DropFallbacks(tx)
	var cannotReturn error
	if len(r.refusals) > maxTries/2 { // Fewer may have met other writes.
		cannotReturn = r.refusals[len(r.refusals)-1]
	}
	for _, id := range rotation.ServiceIDs() {
		svc := tx.Service(id)
		blamed := fault.Excuse == "" && slices.Contains(fault.Services, svc.Name)
		if blamed && orchestrator.FailUpdate(tx, svc, "after a rotation: "+fault.Cause.Message, cannotReturn, now) {
			answers.HoldForRollback(tx, []string{id})
		} else {
			answers.Release(tx, []string{id})
		}
	}
}

// shieldClients keeps requests from the tasks of a failed rotation while they run beside old ones. Unlike tasks that crash, they would
// stay in service for as long as the update is paused.
func shieldClients(tx store.WriteTx, rotation *answers.Rollout, now time.Time) (done bool) {
	done = now.Sub(rotation.Failed) > faultMemory
	for _, id := range rotation.ServiceIDs() {
		svc := tx.Service(id)
		stopped := svc != nil && answers.HasFailed(svc) && svc.UpdateStatus.State != string(swarm.UpdateStateRollbackCompleted)
		bad := updatestate.Read(tx, id).RecalledRevisions()
		isBad := func(t *store.Task) bool { return slices.Contains(bad, t.Revision) }
		if stopped && answers.VersionOf(tx, id, isBad).Tasks > 0 {
			done = false
		} else {
			answers.Release(tx, []string{id})
		}
	}
	return done
}

// changedByOthers reports whether the site's answers may be due to a later change. They must not bring a replaced secret back.
func changedByOthers(tx store.ReadTx, stack string, rotation *answers.Rollout) bool {
	for id, revision := range rotation.Revisions {
		svc := tx.Service(id)
		if svc == nil || lineage.UpdateRevision(svc) != revision && !answers.HasFailed(svc) {
			return true
		}
	}
	return slices.ContainsFunc(tx.Services(), func(svc *store.Service) bool {
		isOther := stackOf(svc) == stack && rotation.Revisions[svc.Id] == 0 && !svc.Job()
		return isOther && svc.RevisionCreated() > rotation.Started.UnixNano() && hasNewVersion(svc)
	})
}
