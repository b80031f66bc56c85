package deploy

import (
	"slices"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// Ending is what the verdict of a deploy says about the health of its stack.
type Ending struct {
	At time.Time // zero: there is no such deploy
	// Settled says that the stack runs a version that was found to work: the new one, or the one that a rollback has brought back.
	Settled bool
	// Down is set if the deploy has left a routed service down, or failing a part of its requests.
	Down *answers.Down
}

// LastChange returns the ending of the newest deploy that has changed a service of the stack, and is over.
func LastChange(tx store.ReadTx, stack string) Ending {
	for _, revision := range slices.Backward(ledger.Stacks.Get(tx, stack).Value.Revisions) {
		r := ledger.Load(tx, project.ID(stack, revision))
		if r == nil || !r.State.Done() || !ledger.IsResponsibleForAny(r.Steps) {
			continue
		}
		ending := Ending{At: r.Ended, Settled: r.State == project.Succeeded || r.State == project.RolledBack}
		if !ending.Settled && r.Site != nil && r.Site.Fault != nil {
			ending.Down = r.Site.Fault.Down
		}
		return ending
	}
	return Ending{}
}

// NeverWorked returns the services that have failed the stack's latest test of new routes, and its time. It returns none once a later
// change has succeeded. One that was rolled back has only brought them back.
func NeverWorked(tx store.ReadTx, stack string) (down []answers.Down, tested time.Time) {
	for _, revision := range slices.Backward(ledger.Stacks.Get(tx, stack).Value.Revisions) {
		switch r := ledger.Load(tx, project.ID(stack, revision)); {
		case r == nil:
		case r.NewRoutes != nil:
			return r.NewRoutes.Down, r.Ended
		case r.State == project.Succeeded && ledger.IsResponsibleForAny(r.Steps):
			return nil, time.Time{}
		}
	}
	return nil, time.Time{}
}
