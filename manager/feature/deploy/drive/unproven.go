// This file keeps a deploy from succeeding beside a version that has never run, although the deploy has not brought it. Its success would
// make that version the target of later rollbacks.

package drive

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/specdefault"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
)

// stakeIn is step.stake with what only the service can tell. found is its spec in the deploy's target.
func (p *pass) stakeIn(st *ledger.Step, svc *store.Service, found *swarm.ServiceSpec) ledger.Stake {
	if st.Stake() == ledger.StakeNone && p.isUnproven(svc, found) {
		return ledger.StakeUnproven
	}
	return st.Stake()
}

// isUnproven reports whether the version in which the deploy has found a service has yet to work.
func (p *pass) isUnproven(svc *store.Service, found *swarm.ServiceSpec) bool {
	isInForce := ledger.HasTemplateOf(svc.Spec, found)
	if svc.Job() {
		return isInForce && !ledger.HasEverCompleted(p.tx, svc)
	}

	if isInForce && lineage.Proven(p.tx, svc) {
		return awaitsFirstStart(p.tx, svc)
	}
	// The state of a later update says nothing about this version. The fallback has it if it was good when the deploy began.
	if !isInForce && lineage.SameVersion(p.fallback().Services[svc.Name].Spec, found) {
		return false
	}

	// An unfinished restart or rotation brings no other version.
	lastGood := lineage.AfterFailure(p.tx, svc)
	return lastGood == nil || !lineage.SameVersion(lastGood.Spec, found)
}

// awaitsFirstStart reports whether a change that needed no rolling update has brought a version that cannot have run yet. A global service
// that moves to other nodes gets no update, since none of its slots has a task to replace.
func awaitsFirstStart(tx store.ReadTx, svc *store.Service) bool {
	upToDate := lineage.UpToDate(tx, svc)
	var newest int64
	for _, t := range tx.TasksByService(svc.Id) {
		if !upToDate(t) {
			continue
		}
		if t.Started != 0 || t.State == api.TaskComplete {
			return false
		}
		newest = max(newest, t.Created)
	}
	if newest == 0 {
		return false
	}

	var change *api.Revision
	replacesVersion := false
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		replacesVersion = !ledger.HasTemplateOf(lineage.DecodeSpec(r.SpecJson), svc.Spec)
		if !replacesVersion {
			change = r
		}
		return !replacesVersion
	})
	if !replacesVersion || revisionnote.CauseOf(change).Kind == revisionnote.Rollback {
		return false
	}

	// The cluster may keep no ended tasks. But one that was made so soon follows none that has passed its monitor time.
	return time.Duration(newest-change.Created) < specdefault.Monitor
}

// failureForLackOfProof is the failure of a deploy whose time is up, and that waits only for services that it has not changed.
func (p *pass) failureForLackOfProof(late *ledger.Step, cause *project.Cause) *failure {
	if p.service(late.Name).Job() {
		cause.Message += ". This job was started before the deploy, and has not completed: let it complete, or take it out of the stack"
	} else {
		cause.Message += `. An earlier change has brought this version, and has not finished: remove what it waits for, deploy a version that can run, ` +
			`or undo that change with "skein rollback ` + late.Name + `"`
	}

	// Without this, repeating the deploy would inherit all services, and roll them back for the same cause.
	leavesFailure := func(st *ledger.Step) bool {
		return st.State == project.Failed || st.State == project.Waiting && st.Inherited
	}
	stands := !slices.ContainsFunc(p.Steps, leavesFailure)

	return &failure{cause: cause, whyNoRollback: "the deploy has not changed " + late.Name, stands: stands}
}
