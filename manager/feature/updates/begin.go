package updates

import (
	"context"
	"maps"
	"slices"
	"time"

	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/feature/answers/progress"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/runtime/instant"
)

// This file has the part of judging that belongs to the request: how a site answers before an update, and the document that says so.

// openSite is a site as a request has found it.
type openSite struct {
	*answers.Site
	name    string
	before  *answers.Record // nil: nothing of it serves
	started time.Time       // of the rollout; zero: the request has begun none
}

// open asks a site how it answers. The result must get to handOver.
func (j *Judge) open(ctx context.Context, name string) *openSite {
	site := &openSite{Site: answers.NewSite(j.source), name: name}
	site.Read(j.store, name)
	j.store.View(func(tx store.ReadTx) {
		site.before = site.Open(tx, name, time.Now())
		_ = store.Try(func() { site.leaveOutUndoneUpdates(tx) }) // The write reads the same document, and reports its error.
	})
	site.Send(ctx)
	return site
}

// leaveOutUndoneUpdates keeps the errors of updates that were just rolled back out of the site's usual ones.
func (s *openSite) leaveOutUndoneUpdates(tx store.ReadTx) {
	earlier := answers.Rollouts.Get(tx, s.name).Value
	if s.before == nil || earlier.Site.Fault == nil {
		return
	}

	var undone time.Time
	for _, id := range earlier.ServiceIDs() {
		if svc := tx.Service(id); svc != nil && progress.HasFailed(svc) && lineage.Proven(tx, svc) {
			undone = instant.Latest(undone, earlier.Failed, time.Unix(0, svc.UpdateStatus.Completed))
		}
	}
	if !undone.IsZero() {
		s.LeaveOutFailedChange(tx, s.before, &earlier.Site, undone)
	}
}

// newUpdate is one that a request is about to write.
type newUpdate struct {
	svc      *store.Service // with its new spec, since a transaction does not show its own writes
	revision uint64
	byHand   bool
}

// begin adds to a transaction what has its updates judged. undo is empty unless they are for a rotation.
func (s *openSite) begin(tx store.WriteTx, updates []newUpdate, undo string) {
	if s.before == nil || !dependsOnAnswers(tx, s.name, updates) {
		return
	}
	s.started = time.Now().UTC()
	s.Look(tx, s.before, answers.Change{Stack: s.name}, s.started) // for the answers to the test requests

	earlier := answers.Rollouts.Get(tx, s.name)
	next := answers.Rollout{Started: s.started, Revisions: map[string]uint64{}, Undo: undo, Site: *s.before}
	takeOver(tx, &next, earlier.Value, updates)

	for _, u := range updates {
		id := u.svc.Id
		next.Revisions[id] = u.revision
		if u.byHand && !next.IsByHand(id) {
			next.ByHand = append(next.ByHand, id)
		}
		tx.Add(updatestate.SetHold(id, updatestate.HoldCapacity))

		// The old task of a backend cannot be compared with the new one, and only delays the verdict. A rotation keeps it against
		// crashes all the same, because it does not roll back.
		if orchestrator.StartsFirst(tx, u.svc) && (route.IsRouted(u.svc.Spec) || !u.byHand) {
			tx.Add(updatestate.SetKeepsFallback(id, true))
		}
	}

	tx.Add(ledger.ExpectNoNewDeploy(tx, s.name))
	tx.Add(answers.Rollouts.Expect(s.name, earlier.Version))
	tx.Add(answers.Rollouts.Put(s.name, next))
}

// takeOver gives the next rollout of a site the earlier updates that are unproven or shielded, with their holds. It releases the others.
func takeOver(tx store.WriteTx, next *answers.Rollout, earlier answers.Rollout, updates []newUpdate) {
	isRotation := next.Undo != ""
	keepsBaseline := false

	for _, id := range earlier.ServiceIDs() {
		svc := tx.Service(id)
		isUnproven := svc != nil && lineage.UpdateRevision(svc) == earlier.Revisions[id] && !lineage.Proven(tx, svc)
		isWrittenAgain := slices.ContainsFunc(updates, func(u newUpdate) bool { return u.svc.Id == id })

		// The errors of a new version must not bring a replaced secret back, so a rotation goes on by its tasks alone.
		goesOn := isUnproven && (earlier.IsByHand(id) || isRotation || progress.HasFailed(svc))
		if !goesOn && !isShielded(tx, id) {
			answers.DropFallback(tx, id)
			answers.Release(tx, []string{id})
			continue
		}

		next.Revisions[id] = earlier.Revisions[id]
		if earlier.IsByHand(id) {
			next.ByHand = append(next.ByHand, id)
		}

		// A paused update of another service is a part of the site as it is now.
		keepsBaseline = keepsBaseline || goesOn && (isWrittenAgain || !progress.HasFailed(svc))
	}

	// Otherwise a bad version would be its own baseline.
	if keepsBaseline {
		maps.Copy(next.Site.Services, earlier.Site.Services)
		maps.Copy(next.Site.Routes, earlier.Site.Routes)
		if earlier.Site.Fault == nil {
			next.Site.Doubted = earlier.Site.Doubted
			next.Site.Suspicions = earlier.Site.Suspicions
		}
	}
}

// dependsOnAnswers reports whether any route of a site has a say about some updates.
func dependsOnAnswers(tx store.ReadTx, site string, updates []newUpdate) bool {
	change := answers.Change{Stack: site, Services: map[string]answers.Phase{}}
	for _, u := range updates {
		change.Services[u.svc.Name] = answers.Starting
	}
	return slices.ContainsFunc(tx.Services(), func(svc *store.Service) bool {
		return answers.SiteOf(svc) == site && route.IsRouted(svc.Spec) && change.Judges(tx, svc)
	})
}

// handOver runs the write of a request, and leaves its sites to drive. Slow answers of the old version are still to come in them.
func (j *Judge) handOver(sites []*openSite, write func() error) error {
	j.turn <- struct{}{}
	defer func() { <-j.turn }()

	err := write()
	for _, site := range sites {
		if err != nil || site.started.IsZero() {
			site.Close()
			continue
		}
		if unused := j.handed[site.name]; unused != nil {
			unused.Close()
		}
		j.handed[site.name] = site
	}
	return err
}

// takeSite returns the site that the request of a rollout has opened, or a new one if another leader has served that.
func (j *Judge) takeSite(name string, started time.Time) *answers.Site {
	j.turn <- struct{}{}
	defer func() { <-j.turn }()

	if site := j.handed[name]; site != nil && site.started.Equal(started) {
		delete(j.handed, name)
		return site.Site
	}
	return answers.NewSite(j.source)
}
