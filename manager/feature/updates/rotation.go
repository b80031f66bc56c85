package updates

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"skein/manager/api/rollout"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/store"
)

// This file says which updates of a rotation are judged.

// BeginRotation adds to the transaction of a rotation what has it judged. restarting names the services that it updates.
type BeginRotation func(tx store.WriteTx, d *store.Dependency, restarting []string)

// Rotate asks the sites that restart for a secret or config how they respond, and then runs write.
func (j *Judge) Rotate(ctx context.Context, kind, ref string, write func(BeginRotation) error) error {
	names := j.sitesUsing(kind, ref)
	sites := make([]*openSite, len(names))
	var asking sync.WaitGroup
	for i, name := range names {
		asking.Go(func() { sites[i] = j.open(ctx, name) })
	}
	asking.Wait()

	begin := func(tx store.WriteTx, d *store.Dependency, restarting []string) {
		for _, site := range sites {
			site.started = time.Time{}
			if !ledger.IsBeingDeployed(tx, site.name) {
				site.begin(tx, judgedRestarts(tx, site.name, restarting), fmt.Sprintf("skein %s rollback %s", d.Kind, d.Name))
			}
		}
	}
	return j.handOver(sites, func() error { return write(begin) })
}

func (j *Judge) sitesUsing(kind, ref string) (names []string) {
	j.store.View(func(tx store.ReadTx) {
		d, err := tx.FindDependency(kind, ref)
		if err != nil {
			return // The write reports it.
		}

		for _, svc := range tx.Services() {
			if _, restarts := revise.SettingsOf(svc.Spec)[d.Id]; restarts {
				names = append(names, answers.SiteOf(svc))
			}
		}
	})

	slices.Sort(names)
	return slices.Compact(names)
}

// judgedRestarts returns the restarts in a site that could make it worse. A canary judges for itself.
func judgedRestarts(tx store.ReadTx, site string, restarting []string) []newUpdate {
	var rotations, byHand []newUpdate
	hasUnprovenVersion := false
	running := answers.Rollouts.Get(tx, site).Value

	for _, name := range restarting {
		svc := tx.ServiceByName(name)
		if answers.SiteOf(svc) != site {
			continue
		}

		canary, _ := rollout.Parse(svc.Spec.Labels) // control has checked them
		serving := answers.VersionOf(tx, svc.Id, anyTask)
		switch {
		case hasNewVersion(svc) && !lineage.Proven(tx, svc):
			hasUnprovenVersion = true
			if running.IsByHand(svc.Id) {
				byHand = append(byHand, newUpdate{svc: svc, revision: svc.Revision + 1, byHand: true})
			}
		case canary == nil && serving.Tasks > 0:
			rotations = append(rotations, newUpdate{svc: svc, revision: svc.Revision + 1})
		}
	}

	if hasUnprovenVersion {
		return byHand // The site's answers would be those of that version.
	}
	return rotations
}

// hasNewVersion reports whether the last change of a service has given it other tasks, and was no rotation or restart.
func hasNewVersion(svc *store.Service) bool {
	return svc.Previous != nil && lineage.TaskVersionOf(svc.Previous) != lineage.TaskVersionOf(svc.Spec)
}

func anyTask(*store.Task) bool { return true }
