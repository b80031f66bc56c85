package ledger

import (
	"skein/manager/api/memberset"
	"skein/manager/store"
	"skein/manager/store/memberstate"
	"skein/manager/store/updatestate"
)

// ForceMembers lets the members of a service go although others are missing, until endForce.
func ForceMembers(tx store.WriteTx, want Service) {
	if want.Spec != nil && (want.Spec.Labels[memberset.Label] != "" || memberstate.IsMember(tx.Service(want.ID))) {
		tx.Add(updatestate.SetForced(want.ID, true))
	}
}

// EndForce is for the verdict. A rollback before it is forced too, or it would wait for the same missing member.
func (r *Record) EndForce(tx store.WriteTx) {
	if !r.Options.Force {
		return
	}
	for _, svc := range Revisions.Get(tx, r.ID).Value.Services {
		if updatestate.Read(tx, svc.ID).Forced {
			tx.Add(updatestate.SetForced(svc.ID, false))
		}
	}
}
