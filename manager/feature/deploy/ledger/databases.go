package ledger

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/specdefault"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/volumes"
)

// This file keeps a rollback from putting a database's old image on files that its new one has converted. The whole service stays,
// because the new version may refuse the old options: MySQL 8.4 exits on 8.0's usual --default-authentication-plugin.

// ExplainKeptDatabase says why a rollback leaves a service as it is.
func ExplainKeptDatabase(spec *swarm.ServiceSpec) string {
	image, _, _ := strings.Cut(spec.TaskTemplate.ContainerSpec.Image, "@")
	return fmt.Sprintf(`%s stays on its new image %.200s, which may have converted its files. `+
		`If you know that the old image can open them, run "skein rollback %[1]s"`, spec.Name, image)
}

// keepDatabases gives each point the databases that must not return with it.
func keepDatabases(tx store.ReadTx, points []ReturnPoint, current Revision) {
	catalog := volumes.Open(tx, nil)
	owners := map[string]Revision{}   // results of ownerOfFiles
	hasLeftFiles := map[string]bool{} // the points from here on have their own

	for i := range points {
		point := &points[i]
		for _, name := range SortedKeys(point.Content.Services) {
			owner, isKnown := owners[name]
			if !isKnown {
				owner = ownerOfFiles(tx, name, points, current)
				owners[name] = owner
			}

			if !hasLeftFiles[name] && catalog.MayConvert(point.Content.Services[name].Spec, owner.Services[name].Spec) {
				point.keep(name, owner)
			}
			if point.TookEffect() && hasOtherDirectory(point.Step(name)) {
				hasLeftFiles[name] = true
			}
		}
	}
}

func (p *ReturnPoint) keep(database string, from Revision) {
	for _, form := range []*Revision{&p.Content, &p.outcome, &p.ownOutcome, &p.keptOutcome} {
		*form = form.withService(database, from)
	}

	p.Settings.Services = maps.Clone(p.Settings.Services)
	p.Settings.Services[database] = revise.SettingsOf(from.Services[database].Spec)
	p.KeptDatabases = append(p.KeptDatabases, database)
}

// ownerOfFiles returns the revision with the last version of a service that may have written its files. That is the one in force, also
// in the middle of its update, unless its tasks have failed or the service was removed.
func ownerOfFiles(tx store.ReadTx, name string, points []ReturnPoint, current Revision) Revision {
	var newestStep *Step
	for _, point := range points {
		if st := point.Step(name); st != nil && st.Action != "" {
			newestStep = st
			break
		}
	}
	if svc := tx.Service(current.Services[name].ID); svc != nil && !haveTasksFailed(tx, svc, newestStep) {
		return current
	}

	for _, point := range points {
		st := point.Step(name)
		hasPassed := point.IsGood() || st != nil && st.State == project.Succeeded
		if hasPassed && point.Stored.Services[name].Spec != nil {
			return point.Stored
		}
	}
	return Revision{}
}

// withPassedDatabases returns a fallback with those databases of the stack whose new image has passed since.
func withPassedDatabases(tx store.ReadTx, fallback, current Revision, last *Record) Revision {
	catalog := volumes.Open(tx, nil)
	for name, running := range current.Services {
		st := last.Step(name)
		mayConvert := !hasOtherDirectory(st) && catalog.MayConvert(fallback.Services[name].Spec, running.Spec)
		if mayConvert && haveTasksPassed(tx, tx.Service(running.ID), st) {
			fallback = fallback.withService(name, current)
		}
	}
	return fallback
}

// haveTasksPassed reports whether the current version of a service has run well, whatever the site's responses were. wrote is the step
// of the last deploy for it, and may be nil.
func haveTasksPassed(tx store.ReadTx, svc *store.Service, wrote *Step) bool {
	if HasCompletedUpdate(svc) {
		return true
	}

	// An update also pauses for errors of the site, or for one crash in a long conversion that the restart has finished.
	upToDate := lineage.UpToDate(tx, svc)
	staysUp := func(t *store.Task) bool {
		return upToDate(t) && t.State == api.TaskRunning && time.Since(time.Unix(0, t.Started)) >= specdefault.Monitor
	}
	if slices.ContainsFunc(tx.TasksByService(svc.Id), staysUp) {
		return true
	}

	// A start from zero replicas needs no update, so only its deploy can tell that it has failed.
	return lineage.Proven(tx, svc) && !hasFailed(wrote)
}

// HasCompletedUpdate reports whether all new tasks of a service have passed their monitor time, whatever has happened to them since.
func HasCompletedUpdate(svc *store.Service) bool {
	return svc.UpdateStatus.GetState() == string(swarm.UpdateStateCompleted)
}

// haveTasksFailed is not the opposite of haveTasksPassed: an update that still runs has done neither.
func haveTasksFailed(tx store.ReadTx, svc *store.Service, wrote *Step) bool {
	return (lineage.UpdateFailed(tx, svc) || hasFailed(wrote)) && !haveTasksPassed(tx, svc, wrote)
}

func hasFailed(st *Step) bool { return st != nil && st.State == project.Failed }

func hasOtherDirectory(st *Step) bool { return st != nil && st.OtherDirectory }

// withService returns a copy of the revision that has one service of another, with the networks, secrets and configs that it needs.
func (r Revision) withService(name string, from Revision) Revision {
	r = r.With(StackSettings{})
	r.Networks = maps.Clone(r.Networks)

	svc := from.Services[name]
	svc.DependsOn = r.Services[name].DependsOn // It may name only services of this revision.
	r.Services[name] = svc

	for _, attachment := range svc.Spec.TaskTemplate.Networks {
		r.Networks = withEntryOf(r.Networks, from.Networks, attachment.Target)
	}
	for _, id := range store.DependencyIDs(svc.Spec) {
		r.Data = withEntryOf(r.Data, from.Data, id)
	}
	return r
}

// withEntryOf adds the entry of another map, unless the first has that key. The first may be nil.
func withEntryOf[V any](to, from map[string]V, key string) map[string]V {
	value, exists := from[key]
	if _, isTaken := to[key]; isTaken || !exists {
		return to
	}

	if to == nil {
		to = map[string]V{}
	}
	to[key] = value
	return to
}
