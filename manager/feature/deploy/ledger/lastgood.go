package ledger

import (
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

// ReturnPoint is a revision as a rollback would bring it back: with the settings that people have adjusted since.
type ReturnPoint struct {
	Entry
	// Stored is the content as it was written, with the variables of its time.
	Stored Revision
	// outcome is the content with the passwords, allowlists and logins that a rollback would keep.
	outcome Revision
	// It is one of these two, which have the revision's own credentials and those in force.
	ownOutcome, keptOutcome Revision
	// KeptValues has the variables whose deployed credentials it keeps. It is nil if it has its own.
	KeptValues map[string]string
	// ReturnsCredentials says that it has its own because they are all that it would undo.
	ReturnsCredentials bool

	Settings StackSettings
	// OfVariables say what the later changes of variables have made of it.
	OfVariables      []revise.Warning
	VariablesVersion uint64
	// KeptSecrets has a warning for each secret that a later deploy has changed, and that does not go back.
	KeptSecrets []string
	// KeptDatabases names the services that it has in a later version, which may have converted their files.
	KeptDatabases []string
}

// ReturnPoints returns all revisions of a stack, the newest first.
func ReturnPoints(tx store.ReadTx, name string) (points []ReturnPoint) {
	entries := UnstoredUpdates(tx, name)
	newestDeploy := len(entries)
	for _, rec := range History(tx, name) {
		entries = append(entries, Entry{rec, Revisions.Get(tx, rec.ID).Value})
	}
	// The loop walks back in time. It starts with the settings in force, and undoes only what each revision has changed itself. So what
	// people have scaled or rotated by hand stays in every point.
	current := Capture(tx, name)
	settings := current.Settings()
	for service := range settings.Services {
		settings.Services[service] = lineage.WorkingSettings(tx, tx.ServiceByName(service))
	}
	for _, aside := range versions.AllAside(tx, name) {
		settings.Data[aside.ID] = versions.Current(tx, aside.ID)
	}
	accepted := AcceptedLogins(tx, name)
	variablesVersion := appvars.InForce(tx, name).Version
	scaledByHand := map[string]bool{}    // An older deploy that has written the same number does not own it.
	keptFromDeploys := map[string]bool{} // by the id of the secret
	for i, e := range entries {
		// Releases before 0.9.0 did not note what a deploy found. The fallback tells for the newest one, and the revision before for
		// the others.
		var before StackSettings
		older := slices.IndexFunc(entries[i+1:], Entry.TookEffect)
		switch {
		case e.Before != nil:
			before = *e.Before
		case i == newestDeploy:
			before = Fallbacks.Get(tx, name).Value.Settings()
		case older >= 0:
			before = entries[i+1+older].Content.Settings()
		}
		after := e.Content.Settings()
		own := settings
		if !e.TookEffect() {
			own = settings.Undo(after, before) // Whoever asks for it by number wants its changes made again.
		}
		content, result := e.asItWouldReturn(tx, own, nil)
		outcome := content.withGatesOf(current).withLogins(tx, accepted)
		keptSecrets := e.explainKeptSecrets(own, keptFromDeploys)
		points = append(points, ReturnPoint{
			Entry: Entry{e.Record, content}, Stored: e.Content, outcome: outcome, ownOutcome: outcome, keptOutcome: outcome,
			Settings: own, OfVariables: result.Warnings, VariablesVersion: variablesVersion, KeptSecrets: keptSecrets,
		})
		if e.Source == project.FromEnv {
			continue // The secrets that it has rotated stay, as after "secret update".
		}
		// The rollback of an update may be an entry too. Undoing that has made the update's changes again.
		if e.TookEffect() || e.Source == project.FromUpdate {
			fullyUndone := settings.Undo(before, after)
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

	keepCredentials(tx, points, current, accepted)
	keepDatabases(tx, points, current)
	return points
}

// explainKeptSecrets is for whoever expects a secret's file to go back with its deploy. Releases before 0.9.0 did not record that a
// content came from a file, so it counts as a rotation by hand, which stays.
func (e Entry) explainKeptSecrets(afterRollback StackSettings, keptFromDeploys map[string]bool) (warnings []string) {
	for _, id := range SortedKeys(e.Content.Data) {
		secret := e.Content.Data[id]
		if keptFromDeploys[id] && afterRollback.Data[id] != secret.Version {
			warnings = append(warnings, fmt.Sprintf(`secret %s keeps a later content, which may have been a rotation by hand: `+
				`bring back that of revision %d with "skein secret rollback --to %d %[1]s"`, secret.Name, e.Revision, secret.Version))
		}
	}
	return warnings
}

func (e Entry) TookEffect() bool { return e.State != project.RolledBack }

// writesJobs is false for revisions that only have the jobs which they found. Those may be left from a deploy that was rolled back.
func (e Entry) writesJobs() bool {
	return e.Source != project.FromEnv && e.Source != project.FromUpdate && e.Source != project.FromRollback
}

// PreviousGood is the newest revision that is good, differs from the one in force, and that nobody has rolled back from; 0 if there is none.
func PreviousGood(points []ReturnPoint, current Revision) uint64 {
	var inForce *Revision
	if len(current.Services) == 0 {
		inForce = &current
	}
	var abandoned abandonedVersions
	leftByRollback := false
	jobsAreDeployed := false // of the revision in force
	stopsAtDatabases := false
	for i, point := range points {
		if !point.TookEffect() {
			continue
		}
		if inForce == nil {
			inForce = new(point.Content.With(current.Settings())) // It differs from the point after a rotation that failed.
			jobsAreDeployed = point.writesJobs()
			// Whoever undoes the upgrade of a database does not mean the release before. A second rollback does.
			stopsAtDatabases = !point.IsRollbackByHand() && len(point.KeptDatabases) == 0
		}
		if leftByRollback {
			abandoned.add(point)
		}
		// A deploy that has only changed the policies of volumes, or jobs, is a step too. Skipping it would bring back an older version unasked.
		earlier, now := point.Content, *inForce
		if !jobsAreDeployed || !point.writesJobs() {
			earlier, now = earlier.withoutJobs(), now.withoutJobs()
		}
		differs := !alike(earlier, now) || ChangedFields(policyLabels(earlier), policyLabels(now)) != nil
		differs = differs || stopsAtDatabases && len(point.KeptDatabases) > 0
		// Returning to a version that somebody has rolled back from would make a second rollback undo the first.
		if point.IsGood() && differs && !abandoned.hasPoint(point) {
			return point.Revision
		}
		leftByRollback = point.Source == project.FromRollback
		if leftByRollback {
			// A rollback has the jobs of the newer revision, so its original may not be alike. That is no step back either.
			abandoned.add(point)
		}
		if original, found := point.originalOfRollback(points[i+1:]); found {
			abandoned.stacks = append(abandoned.stacks, original)
		}
		abandoned.services = append(abandoned.services, point.abandonedServices(points[i+1:])...)
	}
	return 0
}

// OtherGood lists the good revisions that differ from the one in force, the newest first. Unlike PreviousGood, it also has those that
// somebody has rolled back from.
func OtherGood(points []ReturnPoint, current Revision) (good []ReturnPoint) {
	inForce := current
	if i := slices.IndexFunc(points, ReturnPoint.TookEffect); i >= 0 && len(current.Services) > 0 {
		inForce = points[i].Content.With(current.Settings())
	}

	for _, point := range points {
		hasContent := point.Content.Services != nil
		if hasContent && point.IsGood() && !alike(point.Content.withoutJobs(), inForce.withoutJobs()) {
			good = append(good, point)
		}
	}
	return good
}

func (r Revision) withoutJobs() Revision {
	r.Services = maps.Clone(r.Services)
	maps.DeleteFunc(r.Services, func(_ string, svc Service) bool { return RunsWhenWritten(svc.Spec) })
	return r
}

// alike reports whether two revisions have the same services, and agree on the secrets and configs that both have.
func alike(a, b Revision) bool {
	if !slices.Equal(SortedKeys(a.Services), SortedKeys(b.Services)) {
		return false
	}
	for name, inA := range a.Services {
		inB := b.Services[name]
		sameVersion := VersionInStack(a.ByNames(name)) == VersionInStack(b.ByNames(name))
		sameSettings := SameSpec(revise.SettingsOf(inB.Spec).ApplyTo(inA.Spec), inA.Spec)
		if !sameVersion || !sameSettings || InMaintenance(inA.Asked()) != InMaintenance(inB.Asked()) {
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
func (r Revision) withGatesOf(current Revision) Revision {
	decision := protection.RollBackGates(protection.Change{Before: current.AllSpecs(), After: r.AllSpecs()})
	r.Services = maps.Clone(r.Services)
	for name, svc := range r.Services {
		svc.Spec = decision.ApplyTo(svc.Spec)
		r.Services[name] = svc
	}
	return r
}
