// This file has what the rollback of a failed deploy does for the logins that databases have accepted.
// Package revise keeps them in the services that go back.

package drive

import (
	"maps"
	"slices"

	"skein/manager/api"
	"skein/manager/api/rotation"
	"skein/manager/dblogin"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/revise"
	"skein/manager/store/appvars"
)

// spreadLogins gives the accepted logins to the services that still waited for their turn. If a migration fails, the app behind it has
// the former password, and would stay locked out.
func (p *pass) spreadLogins(accepted dblogin.Logins) {
	for _, st := range p.Steps {
		have := p.service(st.Name)
		hasWaited := st.Action != "" && st.Written.IsZero()
		if !hasWaited || have == nil || ledger.RunsWhenWritten(have.Spec) || p.writesInThisPass(have.Id) {
			continue
		}

		spec, databases := accepted.KeepIn(have.Spec)
		if len(databases) == 0 {
			continue
		}
		rotation.Normalize(spec)

		revised := revise.Revise(p.tx, revise.OfService(p.tx, revise.ByHand, have, revise.Wanted{Spec: spec})).Services[0]
		was := ledger.Service{ID: have.Id, Spec: spec, Auth: have.RegistryAuth(have.Revision)}
		p.Log("Giving service %s the login that %s has accepted", st.Name, databases[0])
		p.undo(wayBack{step: st, spec: spec}, was, revised)
	}
}

// writesInThisPass finds a service that takes over the labels of another. The view does not show that write yet.
func (p *pass) writesInThisPass(serviceID string) bool {
	return slices.ContainsFunc(p.tx.Changes, func(c *api.Change) bool { return c.GetPutService().GetId() == serviceID })
}

// undoneVariables returns the stored variables as they were before the deploy, but with the accepted logins.
func (p *pass) undoneVariables(stored appvars.Stack, accepted dblogin.Logins) map[string]appvars.Variable {
	undone := map[string]appvars.Variable{}
	maps.Copy(undone, stored.Undo.Variables)

	for name, changed := range stored.Own.Variables {
		if changed.Revision != p.Revision || changed.Value == nil || !accepted.AreIn(*changed.Value) {
			continue
		}

		// A URL may also have got the host that has made the deploy fail. Only its login stays.
		if earlier := p.valueBefore(stored, name); earlier != "" {
			carried := accepted.Carry(earlier, *changed.Value)
			if carried == earlier {
				continue
			}
			changed.Value = &carried
		}
		undone[name] = changed
	}
	return undone
}

// valueBefore returns what a variable had before the deploy, in the cluster or else from a folder. It is "" for a default of the files,
// and for a key of an env_file.
func (p *pass) valueBefore(stored appvars.Stack, name string) string {
	if before := stored.Undo.Variables[name]; before.Value != nil {
		return *before.Value
	}
	return appvars.SourceAt(p.tx, p.Stack, p.Revision-1).Values[name]
}
