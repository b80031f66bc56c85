package updates

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// This file has the part of judging that belongs to the request: how the sites answer before a rotation, and the document that says so.

// openSite is the site of one stack, as a rotation has found it.
type openSite struct {
	*answers.Site
	before  *answers.Record // nil: nothing of it serves
	started time.Time       // of the rotation; zero: it is not judged
}

// BeginRotation adds to the transaction of a rotation what has it judged. restarting names the services that it updates.
type BeginRotation func(tx store.WriteTx, d *store.Dependency, restarting []string)

// Rotate asks the sites that use a secret or config how they respond, and then runs write.
func (j *Judge) Rotate(ctx context.Context, kind, ref string, write func(BeginRotation) error) error {
	sites := j.openSites(ctx, kind, ref)
	begin := func(tx store.WriteTx, d *store.Dependency, restarting []string) {
		for stack, site := range sites {
			j.begin(tx, stack, site, d, restarting)
		}
	}
	return j.handOver(sites, func() error { return write(begin) })
}

// openSites asks the sites of the stacks that restart for a secret or config how they answer. It returns them by stack.
func (j *Judge) openSites(ctx context.Context, kind, ref string) map[string]*openSite {
	sites := map[string]*openSite{}
	j.store.View(func(tx store.ReadTx) {
		d, err := tx.FindDependency(kind, ref)
		if err != nil {
			return // The write reports it.
		}
		for _, svc := range tx.Services() {
			_, restarts := revise.SettingsOf(svc.Spec)[d.Id]
			if stack := stackOf(svc); restarts && stack != "" && sites[stack] == nil {
				sites[stack] = &openSite{Site: answers.NewSite(j.source)}
			}
		}
	})
	var asking sync.WaitGroup
	for stack, site := range sites {
		asking.Go(func() {
			site.Read(j.store, stack)
			j.store.View(func(tx store.ReadTx) { site.before = site.Open(tx, stack, time.Now()) })
			site.Send(ctx)
		})
	}
	asking.Wait()
	return sites
}

// begin adds to the transaction of a rotation what has it judged in one stack. The transaction does not show its own writes.
func (j *Judge) begin(tx store.WriteTx, stack string, site *openSite, d *store.Dependency, restarting []string) {
	site.started = time.Time{}
	if site.before == nil || !ledger.IsIdle(tx, stack) {
		return
	}
	services := judgedServices(tx, stack, restarting)
	if !dependsOnAnswers(tx, stack, services) {
		return
	}
	site.started = time.Now().UTC()
	site.Look(tx, site.before, answers.Change{Stack: stack}, site.started) // for the answers to the test requests
	next := answers.Rollout{
		Started:   site.started,
		Revisions: map[string]uint64{},
		Undo:      fmt.Sprintf("skein %s rollback %s", d.Kind, d.Name),
		Site:      *site.before,
	}

	// A rotation that follows an unproven one takes it over. Otherwise a bad content would be its own baseline.
	earlier := answers.Rollouts.Get(tx, stack)
	tx.Add(answers.Rollouts.Expect(stack, earlier.Version))
	for id, revision := range earlier.Value.Revisions {
		svc := tx.Service(id)
		if svc != nil && lineage.UpdateRevision(svc) == revision && !lineage.Proven(tx, svc) {
			next.Revisions[id] = revision
			next.Site = answers.Record{Services: earlier.Value.Site.Services, Routes: earlier.Value.Site.Routes}
			delete(earlier.Value.Revisions, id)
		}
	}
	earlier.Value.DropFallbacks(tx)
	answers.Release(tx, earlier.Value.ServiceIDs())

	for _, svc := range services {
		next.Revisions[svc.Id] = svc.Revision + 1
		tx.Add(updatestate.SetHold(svc.Id, updatestate.HoldCapacity))
		if orchestrator.StartsFirst(tx, svc) {
			tx.Add(updatestate.SetKeepsFallback(svc.Id, true))
		}
	}
	tx.Add(answers.Rollouts.Put(stack, next))
}

// judgedServices returns the restarting services of a stack that could make its site worse. A canary judges for itself.
func judgedServices(tx store.ReadTx, stack string, restarting []string) (services []*store.Service) {
	for _, name := range restarting {
		svc := tx.ServiceByName(name)
		if stackOf(svc) != stack {
			continue
		}
		if hasNewVersion(svc) && !lineage.Proven(tx, svc) {
			return nil // Its answers would be those of an update by hand.
		}
		canary, _ := rollout.Parse(svc.Spec.Labels) // control has checked them
		serving := answers.VersionOf(tx, svc.Id, func(*store.Task) bool { return true })
		if canary == nil && serving.Tasks > 0 {
			services = append(services, svc)
		}
	}
	return services
}

// dependsOnAnswers reports whether any route of a stack has a say about a change of some services.
func dependsOnAnswers(tx store.ReadTx, stack string, changed []*store.Service) bool {
	change := answers.Change{Stack: stack, Services: map[string]answers.Phase{}}
	for _, svc := range changed {
		change.Services[svc.Name] = answers.Starting
	}
	return slices.ContainsFunc(tx.Services(), func(svc *store.Service) bool {
		return stackOf(svc) == stack && route.IsRouted(svc.Spec) && change.Judges(tx, svc)
	})
}

// handOver runs the write of a rotation, and leaves its sites to drive. Slow answers of the old version are still to come in them.
func (j *Judge) handOver(sites map[string]*openSite, write func() error) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	err := write()
	for stack, site := range sites {
		if err != nil || site.started.IsZero() {
			site.Close()
			continue
		}
		if unused := j.handed[stack]; unused != nil {
			unused.Close()
		}
		j.handed[stack] = site
	}
	return err
}

// takeSite returns the site that the request of a rotation has opened, or a new one if another leader has served that.
func (j *Judge) takeSite(stack string, started time.Time) *answers.Site {
	j.mu.Lock()
	defer j.mu.Unlock()
	if site := j.handed[stack]; site != nil && site.started.Equal(started) {
		delete(j.handed, stack)
		return site.Site
	}
	return answers.NewSite(j.source)
}

func stackOf(svc *store.Service) string { return svc.Spec.Labels[api.StackLabel] }

// hasNewVersion reports whether the last change of a service was more than a rotation, a restart or scaling.
func hasNewVersion(svc *store.Service) bool {
	return svc.Previous != nil && !lineage.SameVersion(svc.Previous, svc.Spec)
}
