package deploy

import (
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/stopstate"
)

// ExpectNone refuses its transaction if a deploy of the stack has begun since.
func ExpectNone(tx store.ReadTx, name string) *api.Change {
	return ledger.Stacks.Expect(name, ledger.Stacks.Get(tx, name).Version)
}

// Locked returns an error for a stack that is.
func Locked(tx store.ReadTx, name string) error { return admit(tx, name, true) }

// Waiting returns the services of a stack that depend on one which sleeps, is held, or is still starting.
func Waiting(tx store.ReadTx, name string) map[string]bool {
	waiting := map[string]bool{}
	for waiter, s := range ledger.Revisions.Get(tx, project.ID(name, ledger.Stacks.Get(tx, name).Value.Latest())).Value.Services {
		for other := range s.DependsOn {
			switch svc := tx.ServiceByName(other); {
			case svc == nil:
			case stopstate.IsHeld(tx, svc): // Also a hook, which passes on the wait for its database.
				waiting[waiter] = true
			case !svc.Job():
				status := servicestatus.Read(tx, svc, time.Time{}, time.Now())
				waiting[waiter] = waiting[waiter] || adjusted.Asleep(tx, svc) || status.Ready < status.Wanted && status.Failure == nil
			}
		}
	}
	return waiting
}
