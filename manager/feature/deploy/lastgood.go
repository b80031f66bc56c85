package deploy

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/versions"
)

// This file says what a rollback of a stack returns to.

// returnPoint is a revision as a rollback would bring it back: with the settings that people have adjusted since.
type returnPoint struct {
	entry
	// stored is the content as it was written, with the variables of its time.
	stored revision
	// outcome is the content with the passwords and allowlists that a rollback would keep.
	outcome  revision
	settings stackSettings
	// warnings say what the later changes of variables have made of it.
	warnings         []revise.Warning
	variablesVersion uint64
	// keptSecrets has a warning for each secret that a later deploy has changed, and that does not go back.
	keptSecrets []string
}

// returnPoints returns all revisions of a stack, the newest first.
func returnPoints(tx store.ReadTx, name string) (points []returnPoint) {
	entries := unstoredUpdates(tx, name)
	newestDeploy := len(entries)
	for _, rec := range history(tx, name) {
		entries = append(entries, entry{rec, revisions.Get(tx, rec.ID).Value})
	}
	// The loop walks back in time. It starts with the settings in force, and undoes only what each revision has changed itself. So what
	// people have scaled or rotated by hand stays in every point.
	current := capture(tx, name)
	settings := current.settings()
	for service := range settings.Services {
		settings.Services[service] = lineage.WorkingSettings(tx, tx.ServiceByName(service))
	}
	for _, aside := range versions.AllAside(tx, name) {
		settings.Data[aside.ID] = versions.Current(tx, aside.ID)
	}
	variablesVersion := appvars.InForce(tx, name).Version
	scaledByHand := map[string]bool{}    // An older deploy that has written the same number does not own it.
	keptFromDeploys := map[string]bool{} // by the id of the secret
	for i, e := range entries {
		// Releases before 0.9.0 did not note what a deploy found. The fallback tells for the newest one, and the revision before for
		// the others.
		var before stackSettings
		older := slices.IndexFunc(entries[i+1:], entry.tookEffect)
		switch {
		case e.Before != nil:
			before = *e.Before
		case i == newestDeploy:
			before = fallbacks.Get(tx, name).Value.settings()
		case older >= 0:
			before = entries[i+1+older].content.settings()
		}
		after := e.content.settings()
		own := settings
		if !e.tookEffect() {
			own = settings.undo(after, before) // Whoever asks for it by number wants its changes made again.
		}
		content, warnings := e.asItWouldReturn(tx, own)
		keptSecrets := e.explainKeptSecrets(own, keptFromDeploys)
		points = append(points, returnPoint{
			entry: entry{e.record, content}, stored: e.content, outcome: content.withGatesOf(current),
			settings: own, warnings: warnings, variablesVersion: variablesVersion, keptSecrets: keptSecrets,
		})
		if e.Source == project.FromEnv {
			continue // The secrets that it has rotated stay, as after "secret update".
		}
		// The rollback of an update may be an entry too. Undoing that has made the update's changes again.
		if e.tookEffect() || e.Source == project.FromUpdate {
			fullyUndone := settings.undo(before, after)
			undone := fullyUndone.withRotations(tx, settings)
			for id, version := range undone.Data {
				if version != fullyUndone.Data[id] {
					keptFromDeploys[id] = true
				}
			}

			for service := range before.Services {
				replicas, has := settings.Services[service][revise.ReplicasSetting]
				written, wrote := after.Services[service][revise.ReplicasSetting]
				if has && (scaledByHand[service] || wrote && replicas != written) {
					scaledByHand[service] = true
					undone.Services[service][revise.ReplicasSetting] = replicas
				}
			}
			settings = undone
		}
	}
	return points
}

// explainKeptSecrets is for whoever expects a secret's file to go back with its deploy. Releases before 0.9.0 did not record that a
// content came from a file, so it counts as a rotation by hand, which stays.
func (e entry) explainKeptSecrets(afterRollback stackSettings, keptFromDeploys map[string]bool) (warnings []string) {
	for _, id := range keys(e.content.Data) {
		secret := e.content.Data[id]
		if keptFromDeploys[id] && afterRollback.Data[id] != secret.Version {
			warnings = append(warnings, fmt.Sprintf(`secret %s keeps a later content, which may have been a rotation by hand: `+
				`bring back that of revision %d with "skein secret rollback --to %d %[1]s"`, secret.Name, e.Revision, secret.Version))
		}
	}
	return warnings
}

func (p *planner) warnOfKeptSecrets(context.Context) error {
	p.warn(p.returnsTo.keptSecrets...)
	return nil
}

func (e entry) tookEffect() bool { return e.State != project.RolledBack }

// writesJobs is false for revisions that only have the jobs which they found. Those may be left from a deploy that was rolled back.
func (e entry) writesJobs() bool {
	return e.Source != project.FromEnv && e.Source != project.FromUpdate && e.Source != project.FromRollback
}

// previousGood is the newest revision that is good, differs from the one in force, and that nobody has rolled back from; 0 if there is none.
func previousGood(points []returnPoint, current revision) uint64 {
	var inForce *revision
	if len(current.Services) == 0 {
		inForce = &current
	}
	var abandoned abandonedVersions
	leftByRollback := false
	jobsAreDeployed := false // of the revision in force
	for i, point := range points {
		if !point.tookEffect() {
			continue
		}
		if inForce == nil {
			inForce = new(point.content.with(current.settings())) // It differs from the point after a rotation that failed.
			jobsAreDeployed = point.writesJobs()
		}
		if leftByRollback {
			abandoned.stacks = append(abandoned.stacks, point.outcome)
		}
		// A deploy that has only changed the policies of volumes, or jobs, is a step too. Skipping it would bring back an older version unasked.
		earlier, now := point.content, *inForce
		if !jobsAreDeployed || !point.writesJobs() {
			earlier, now = earlier.withoutJobs(), now.withoutJobs()
		}
		differs := !alike(earlier, now) || fields(policyLabels(earlier), policyLabels(now)) != nil
		// Returning to a version that somebody has rolled back from would make a second rollback undo the first.
		if point.isGood() && differs && !abandoned.has(point.outcome) {
			return point.Revision
		}
		leftByRollback = point.Source == project.FromRollback
		if leftByRollback {
			// A rollback has the jobs of the newer revision, so its original may not be alike. That is no step back either.
			abandoned.stacks = append(abandoned.stacks, point.outcome)
		}
		abandoned.services = append(abandoned.services, point.abandonedServices(points[i+1:])...)
	}
	return 0
}

// warnOfEmptyRollback keeps anybody from taking the success of such a rollback for the return of older code.
func (p *planner) warnOfEmptyRollback(context.Context) error {
	if p.intent == project.IntentRollback && len(p.plan.Changes) == 0 {
		p.Event(project.Warns, `this rollback changes nothing, since revision %d differs at most in what rollbacks keep: `+
			`to go further back, run "skein rollback %s" after it, or choose a revision with --to`, p.returnsTo.Revision, p.stack)
	}
	return nil
}

func (r revision) withoutJobs() revision {
	r.Services = maps.Clone(r.Services)
	maps.DeleteFunc(r.Services, func(_ string, svc service) bool { return runsWhenWritten(svc.Spec) })
	return r
}

// alike reports whether two revisions have the same services, and agree on the secrets and configs that both have.
func alike(a, b revision) bool {
	if !slices.Equal(keys(a.Services), keys(b.Services)) {
		return false
	}
	for name, inA := range a.Services {
		inB := b.Services[name]
		sameVersion := versionInStack(a.byNames(name)) == versionInStack(b.byNames(name))
		sameSettings := sameSpec(revise.SettingsOf(inB.Spec).ApplyTo(inA.Spec), inA.Spec)
		if !sameVersion || !sameSettings || inMaintenance(inA.asked()) != inMaintenance(inB.asked()) {
			return false
		}
	}
	for id, d := range a.Data {
		if other, shared := b.Data[id]; shared && other != d {
			return false
		}
	}
	return true
}

// withGatesOf returns an earlier revision with the passwords and allowlists that a rollback from current would keep.
func (r revision) withGatesOf(current revision) revision {
	decision := protection.RollBackGates(protection.Change{Before: current.allSpecs(), After: r.allSpecs()})
	r.Services = maps.Clone(r.Services)
	for name, svc := range r.Services {
		svc.Spec = decision.ApplyTo(svc.Spec)
		r.Services[name] = svc
	}
	return r
}
