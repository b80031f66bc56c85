package deploy

import (
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// This file has what deploys share with package secrets, which judges rotations. A site has one judge at a time.

// Idle reports whether no deploy of a stack runs. If so, the transaction is refused should one begin before it commits.
func Idle(tx store.WriteTx, stack string) bool {
	for _, id := range ledger.Active.Names(tx, "") {
		if deployed, _ := project.ParseID(id); deployed == stack {
			return false
		}
	}
	tx.Add(ledger.Stacks.Expect(stack, tx.Document(ledger.Stacks.ID(stack)).GetMeta().GetVersion()))
	return true
}

// addRotation adds the site's answers to the status of a service, if its update is a rotation that did not begin before since.
func addRotation(s *servicestatus.Status, tx store.ReadTx, svc *store.Service, since time.Time) {
	rotation := answers.Rotations.Get(tx, svc.Spec.Labels[api.StackLabel]).Value
	if rotation.Revisions[svc.Id] != lineage.UpdateRevision(svc) || rotation.Started.Before(since) {
		return
	}
	s.Done = false
	if fault := rotation.Site.Fault; fault != nil && s.Failure == nil {
		// Without the task: the caller may have no right to read the log of another service.
		s.Failure = &project.Cause{Service: svc.Name, Message: fault.Cause.Message}
	}
}
