// Package updates takes the updates that no deploy makes to the verdict of package answers: those by hand, and those for a rotation.
// See DESIGN.md.
package updates

import (
	"bytes"
	"context"
	"time"

	"skein/manager/feature"
	"skein/manager/feature/answers"
	"skein/manager/feature/answers/progress"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/runtime/backoff"
)

const (
	// failedPoll lies between two looks at a rollout that has failed.
	failedPoll = time.Second
	// maxTries bounds the tries of a verdict whose write meets others, such as the progress of a service's update.
	maxTries = 10
)

// Judge has the responses of sites judge the updates of one leader.
type Judge struct {
	store  *store.Store
	source answers.Source

	// turn guards handed. A request has it during its write, so that the driver of its rollout finds the site.
	turn   chan struct{}
	handed map[string]*openSite // by site
}

// New returns a Judge. Without a source, updates go by their tasks alone.
func New(st *store.Store, source answers.Source) *Judge {
	return &Judge{store: st, source: source, turn: make(chan struct{}, 1), handed: map[string]*openSite{}}
}

// Feature returns the work of the leader.
func (j *Judge) Feature() feature.Feature { return feature.Feature{Name: "updates", Lead: j.lead} }

func (j *Judge) lead(ctx context.Context) error {
	return feature.Each(ctx, j.store, func(tx store.ReadTx) []string { return answers.Rollouts.Names(tx, "") }, j.drive)
}

// drive returns when the rollout of a site is over, or the next one has taken its place.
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

// run is the judging of one rollout under one leader.
type run struct {
	stack        string
	started      time.Time
	site         *answers.Site
	refusals     []error // of the last writes in a row
	failed, over bool
}

func (r *run) look(tx store.WriteTx) error {
	doc := answers.Rollouts.Get(tx, r.stack)
	rollout := &doc.Value
	r.over = doc.Version == 0 || !rollout.Started.Equal(r.started)
	if r.over {
		return nil
	}

	step := r.judgeAnswers
	r.failed = rollout.Site.Fault != nil
	if r.failed {
		step = rememberFault
	}

	writes := &ledger.Collector{ReadTx: tx} // so that a look without changes writes nothing
	leaveReplacedUpdates(writes, r.stack, rollout)
	if done := step(writes, rollout, time.Now().UTC()); done {
		answers.EndRollout(tx, r.stack)
		return nil
	}

	put := answers.Rollouts.Put(r.stack, *rollout)
	if len(writes.Changes) > 0 || !bytes.Equal(put.GetPutDocument().Json, tx.Document(answers.Rollouts.ID(r.stack)).Json) {
		tx.Add(answers.Rollouts.Expect(r.stack, doc.Version), put)
		tx.Add(writes.Changes...)
	}
	return nil
}

func (r *run) judgeAnswers(tx store.WriteTx, rollout *answers.Rollout, now time.Time) (done bool) {
	change, updates := describe(tx, r.stack, rollout, now)

	var judged []string
	isShielding := false
	for _, id := range rollout.ServiceIDs() {
		if _, goesOn := updates[id]; goesOn {
			judged = append(judged, id)
		} else if shield(tx, id) {
			isShielding = true
		}
	}
	if len(judged) == 0 {
		r.failed = true
		return !isShielding
	}

	heard := r.site.Look(tx, &rollout.Site, change, now)
	if rollout.Site.Fault != nil {
		r.fail(tx, rollout, judged, now)
		return false
	}
	progress.KeepOpen(heard, updates)
	heard.Hold(tx, judged)
	if len(heard.Waits) > 0 {
		return false
	}

	allDone := true
	for id, p := range updates {
		allDone = allDone && p.Phase == answers.Done
		if p.Phase == answers.Ready && !p.Moving {
			answers.DropFallback(tx, id) // Only its end shows whether a pool has hidden the new version.
		}
	}
	if allDone && isShielding {
		rollout.Leave(tx, judged...)
	}
	return allDone && !isShielding
}

// describe tells how far a rollout is. updates has those that are still judged, by service id.
func describe(tx store.ReadTx, site string, rollout *answers.Rollout, now time.Time) (_ answers.Change, updates map[string]progress.Update) {
	change := answers.Change{Stack: site, Services: map[string]answers.Phase{}}
	change.RollsBackFor = func(name string) bool {
		svc := tx.ServiceByName(name)
		return svc != nil && rollout.IsByHand(svc.Id) && orchestrator.RollsBackOnFailure(tx, svc) && !mayConvert(tx, svc)
	}

	updates = map[string]progress.Update{}
	for _, id := range rollout.ServiceIDs() {
		svc := tx.Service(id)
		p := progress.Of(tx, svc, rollout.Started, now)
		if p.Phase != answers.Left {
			updates[id] = p
		}
		if p.Phase != answers.Left && rollout.IsByHand(id) {
			change.Command = answers.ServiceUpdate
		}

		// These give the site no other answers than before, and must not hold up the verdict on the others.
		hasNoEffect := p.WaitsForNode || p.Phase == answers.Left && (isShielded(tx, id) || lineage.Proven(tx, svc))
		if !hasNoEffect {
			change.Services[svc.Name] = p.Phase
		}
	}
	return change, updates
}

// leaveReplacedUpdates ends the judging of updates whose service was removed, rolled back by hand, or written again unjudged. A rotation
// is also left once another service gets a new version, whose errors must not bring a replaced secret back.
func leaveReplacedUpdates(tx store.WriteTx, site string, rollout *answers.Rollout) {
	othersHaveChanged := false
	for _, svc := range tx.Services() {
		isOther := answers.SiteOf(svc) == site && rollout.Revisions[svc.Id] == 0 && !svc.Job()
		if isOther && svc.RevisionCreated() > rollout.Started.UnixNano() && hasNewVersion(svc) {
			othersHaveChanged = true
		}
	}

	for _, id := range rollout.ServiceIDs() {
		svc := tx.Service(id)
		if svc != nil && progress.HasFailed(svc) {
			continue
		}

		isReplaced := svc == nil || lineage.UpdateRevision(svc) != rollout.Revisions[id]
		if isReplaced || othersHaveChanged && !rollout.IsByHand(id) {
			rollout.Leave(tx, id)
		}
	}
}
