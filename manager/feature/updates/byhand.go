package updates

import (
	"context"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/rollout"
	"skein/manager/api/rotation"
	"skein/manager/control"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/manager/volumes"
)

// This file says which updates by hand are judged, and which of them are rolled back if they fail.

// Update implements control.UpdateJudge.
func (j *Judge) Update(ctx context.Context, r *api.UpdateRequest, spec *swarm.ServiceSpec, write func(control.BeginJudging) error) error {
	var name string
	undecodable := j.store.View(func(tx store.ReadTx) {
		if svc, err := tx.FindService(r.Ref); err == nil && isJudged(tx, r, svc, spec) {
			name = answers.SiteOf(svc)
		}
	})
	if undecodable != nil {
		return undecodable
	}
	if name == "" {
		return write(func(store.WriteTx, *store.Service, *api.ServiceRecord) {}) // Scaling waits for no site.
	}

	site := j.open(ctx, name)
	hasPassedChecks := false
	begin := func(tx store.WriteTx, old *store.Service, rec *api.ServiceRecord) {
		hasPassedChecks = true
		site.started = time.Time{}
		site.beginByHand(tx, r, old, rec)
	}

	if site.before == nil {
		defer site.Close()
		return write(begin)
	}

	// The client's version was right if the checks have passed. The write has then met the judge's own, which must not fail the command.
	metJudge := func(err error) bool { return hasPassedChecks && store.LostRace(err) }
	return j.handOver([]*openSite{site}, func() error {
		return store.Repeat(ctx, metJudge, func() error {
			hasPassedChecks = false
			return write(begin)
		})
	})
}

// isJudged reports whether a spec would give a service tasks of a version that has yet to work. Scaling, a restart and a change of
// routes do not, unless such an update is under way.
func isJudged(tx store.ReadTx, r *api.UpdateRequest, svc *store.Service, spec *swarm.ServiceSpec) bool {
	belongsToDeploy := r.FromFile && ledger.IsBeingDeployed(tx, answers.SiteOf(svc))
	if svc.Job() || belongsToDeploy {
		return false
	}
	return lineage.TaskVersionOf(workingSpec(tx, svc)) != lineage.TaskVersionOf(spec)
}

// workingSpec returns the spec to which a failure of the service's next update would return.
func workingSpec(tx store.ReadTx, svc *store.Service) *swarm.ServiceSpec {
	if !lineage.Proven(tx, svc) {
		if good := lineage.AfterFailure(tx, svc); good != nil {
			return good.Spec
		}
	}
	return svc.Spec
}

func (s *openSite) beginByHand(tx store.WriteTx, r *api.UpdateRequest, old *store.Service, rec *api.ServiceRecord) {
	next := *old
	next.Spec = lineage.DecodeSpec(rec.SpecJson)
	revision := old.Revision + 1

	if rec.Lineage.GetUpdateRevision() != revision {
		// The write continues an update that is judged already. It may still say that this one is to pause.
		if _, pauses := next.Spec.Labels[rollout.LabelPauses]; pauses {
			tx.Add(updatestate.SetRollsBack(old.Id, 0))
		}
		return
	}
	if !isJudged(tx, r, old, next.Spec) {
		return
	}

	if rollsBackByDefault(tx, old, next.Spec) {
		tx.Add(updatestate.SetRollsBack(old.Id, revision))
	}

	canary, _ := rollout.Parse(next.Spec.Labels) // control has checked them
	if canary == nil && rollout.ComparesAnswers(next.Spec.Labels) {
		s.begin(tx, []newUpdate{{svc: &next, revision: revision, byHand: true}}, "")
	}
}

// rollsBackByDefault reports whether an update by hand is rolled back as a deploy of the service's file would be.
func rollsBackByDefault(tx store.ReadTx, old *store.Service, spec *swarm.ServiceSpec) bool {
	_, asksForPause := spec.Labels[rollout.LabelPauses]
	if asksForPause || !hasDefaultAction(old.Spec) || !hasDefaultAction(spec) {
		return false
	}

	declared, hasFile := ledger.FailureActionInFile(ledger.History(tx, answers.SiteOf(old)), old.Name)
	if !hasFile || declared != "" {
		return false
	}

	// A new version of a database converts its files before it is ready, and the old one cannot read them any more.
	catalog := volumes.Open(tx, nil)
	if catalog.IsDatabaseWithData(old.Spec) || catalog.IsDatabaseWithData(spec) {
		return false
	}

	// As in a deploy, an attempt to repair a service does not return to the version that keeps crashing.
	working := workingSpec(tx, old)
	fallback := ledger.Revision{Services: map[string]ledger.Service{old.Name: {Spec: working}}}
	return !ledger.FailsInFallback(tx, old, fallback, time.Now()) && !replacesSecret(working, spec)
}

func hasDefaultAction(spec *swarm.ServiceSpec) bool {
	return orchestrator.UpdateConfigOf(spec).FailureAction == swarm.UpdateFailureActionPause
}

// replacesSecret reports whether a rollback would give a service a secret back that it no longer has. That is how Swarm's users rotate
// one, with --secret-rm and --secret-add, and the old one may have leaked.
func replacesSecret(working, next *swarm.ServiceSpec) bool {
	kept := rotation.References(next)
	for _, had := range rotation.References(working) {
		isSame := func(has rotation.Reference) bool { return has.ID == had.ID && has.Version == had.Version }
		if had.Kind == store.KindSecret && !slices.ContainsFunc(kept, isSame) {
			return true
		}
	}
	return false
}
