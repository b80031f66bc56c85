// This file has what the history of a stack says about the logins of its databases.

package ledger

import (
	"maps"

	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/dblogin"
	"skein/manager/store"
	"skein/manager/store/versions"
)

// HasNeverWorked reports whether each deploy that has brought a service has failed to get it up.
func HasNeverWorked(tx store.ReadTx, stack, service string) bool {
	wasCreated := false
	for _, rec := range History(tx, stack) {
		st := rec.Step(service)
		if st == nil {
			continue
		}
		if st.State == project.Succeeded || rec.State == project.Succeeded {
			return false
		}
		wasCreated = wasCreated || st.Action == project.Create
	}

	// Without its creation, the history does not go back far enough to tell.
	return wasCreated
}

// AcceptedLogins returns those that no rollback of a stack undoes.
func AcceptedLogins(tx store.ReadTx, stack string) dblogin.Logins {
	return dblogin.AcceptedIn(tx, stack, pastDeploysOf(tx, stack).Specs())
}

// withLogins returns an earlier revision with the logins that a rollback would keep.
func (r Revision) withLogins(tx store.ReadTx, accepted dblogin.Logins) Revision {
	r.Services = maps.Clone(r.Services)
	for name, svc := range r.Services {
		spec, databases := accepted.KeepIn(svc.Spec)
		if len(databases) > 0 {
			rotation.Normalize(spec)
			svc.Spec = spec
			r.Services[name] = svc
		}
	}

	r.Data = maps.Clone(r.Data)
	for id, data := range r.Data {
		if accepted.KeepsVersion(id, data.Version) {
			data.Version = versions.Current(tx, id)
			r.Data[id] = data
		}
	}
	return r
}
