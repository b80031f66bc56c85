package ledger

import (
	"maps"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/volumes"
)

// ChooseFallback returns what a deploy that begins now returns to if it fails, and the services that it inherits from a failed one.
func (r *Record) ChooseFallback(tx store.ReadTx, current Revision, confined bool) (fallback Revision, inherited []string) {
	last := LoadLatest(tx, r.Stack)
	if last == nil {
		return current, nil
	}
	// An older fallback may hold what this user may not deploy. agent/api/access has checked that of the user's own deploy, for a project.
	accessChecked := last.Author == r.Author && r.Source != project.FromDocker
	if confined && !accessChecked {
		return current, nil
	}
	fallback = LastGood(tx, last, current)
	return WithoutUnproven(tx, fallback), Differing(fallback, current)
}

// LastGood is the stack as it is, unless the last deploy has left it broken or half done and nobody has changed it since.
func LastGood(tx store.ReadTx, last *Record, current Revision) Revision {
	if last.IsBaseline() || last.State == project.RolledBack || len(current.Services) == 0 {
		return current
	}
	fallback, target := Fallbacks.Get(tx, last.Stack).Value, Revisions.Get(tx, last.ID).Value
	works, hasTarget := true, last.Sending.IsZero() || last.State.Done()
	for _, name := range Differing(fallback, current) {
		if hasTarget && !lineage.SameVersion(target.Services[name].Spec, current.Services[name].Spec) {
			return current
		}
		if svc := RealService(tx, name); svc != nil && !svc.Job() {
			status := servicestatus.Read(tx, svc, time.Time{}, time.Now())
			// With nothing to return to, tasks that run are good enough.
			works = works && (status.Done || len(fallback.Services) == 0 && status.Ready == status.Wanted)
			works = works && !last.Site.Unproven(name)
		}
	}
	if works {
		return current
	}

	// What was scaled since stays. A secret that was replaced since must not come back: it may have leaked.
	settings := fallback.Settings().withRotations(tx, current.Settings())
	if hasTarget {
		settings = current.Settings().Undo(fallback.Settings(), target.Settings())
	}
	return withPassedDatabases(tx, fallback.With(settings), current, last)
}

// WithoutUnproven replaces the specs of updates by hand that have not succeeded with the last ones that worked.
func WithoutUnproven(tx store.ReadTx, fallback Revision) Revision {
	fallback.Services = maps.Clone(fallback.Services)
	for name, s := range fallback.Services {
		svc := tx.Service(s.ID)
		if svc == nil || !SameSpec(svc.Spec, s.Spec) || lineage.Proven(tx, svc) {
			continue
		}
		if replacedFailingVersion(tx, svc) {
			continue
		}
		good := lineage.AfterFailure(tx, svc)
		if good != nil && volumes.Open(tx, nil).MayConvert(good.Spec, svc.Spec) && haveTasksPassed(tx, svc, nil) {
			continue
		}
		// A rotation that is still under way may yet succeed.
		if good != nil && (servicestatus.IsPaused(svc) || !lineage.SameVersion(good.Spec, svc.Spec)) {
			settings := revise.SettingsOf(good.Spec).WithRotations(tx, lineage.WorkingSettings(tx, svc))
			fallback.Services[name] = Service{ID: s.ID, Spec: settings.ApplyTo(good.Spec), Auth: good.RegistryAuth}
		}
	}
	return fallback
}

// Differing names the services that two revisions do not have alike.
func Differing(a, b Revision) []string {
	return slices.DeleteFunc(SortedKeys(a.Services, b.Services), func(name string) bool { return SameSpec(a.Services[name].Spec, b.Services[name].Spec) })
}

// FailsInFallback reports whether a service, which may be nil, keeps failing in the version that a rollback would return to.
func FailsInFallback(tx store.ReadTx, svc *store.Service, fallback Revision, now time.Time) bool {
	if svc == nil || svc.Job() { // each run of a job or hook has to do its own work
		return false
	}
	returnsTo := fallback.Services[svc.Name].Spec
	if returnsTo == nil || !RunsTasksOf(svc.Spec, returnsTo) {
		return false
	}
	trend := servicestatus.TrendOf(tx, svc, now)
	if trend == servicestatus.StaysUp {
		return false // A bad version could take that task away, so a rollback has something to restore.
	}
	// What has replaced a failing version may hang instead of crashing.
	return trend == servicestatus.KeepsFailing || !lineage.Proven(tx, svc) && replacedFailingVersion(tx, svc)
}

func (st *Step) WasFailing() bool { return st.Footing != nil && st.Footing.Failing }

// IsBaseline reports whether later deploys that fail return to what this one has left.
func (r *Record) IsBaseline() bool { return r.State == project.Succeeded || r.Stands }

// IsGood reports whether a rollback by hand may choose the revision. One that stands beside a failing service must have been written
// whole, have brought some service a version that works, and hold no unproven one.
func (r *Record) IsGood() bool {
	if !r.Stands {
		return r.State == project.Succeeded
	}
	leftOut := func(st *Step) bool {
		lacksProof := st.State == project.Running && st.Stake() == StakeNone && !st.WasFailing()
		return st.State == project.Waiting || lacksProof
	}
	worked := func(st *Step) bool {
		return st.State == project.Succeeded && st.Action != "" && st.Action != project.Run
	}
	return slices.ContainsFunc(r.Steps, worked) && !slices.ContainsFunc(r.Steps, leftOut)
}

// replacedFailingVersion reports whether a service got its version in place of one that was failing. That one is no better to return to.
func replacedFailingVersion(tx store.ReadTx, svc *store.Service) bool {
	for _, rec := range History(tx, svc.Spec.Labels[api.StackLabel]) {
		st := rec.Step(svc.Name)
		if st == nil || !rec.IsBaseline() {
			continue
		}
		deployed := Revisions.Get(tx, rec.ID).Value.Services[svc.Name].Spec
		leftFailing := st.WasFailing() && st.State != project.Succeeded
		return leftFailing && deployed != nil && RunsTasksOf(svc.Spec, deployed)
	}
	return false
}
