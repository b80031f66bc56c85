// Package stopstate says which stacks are stopped. Package stops writes it. It is no part of a spec, so a stop
// makes no revision, and changes no slot.
package stopstate

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// Records has the latest stop of each stack, by its name. It outlasts the start, which schedules count from.
const Records store.Collection[Record] = "stack-stops"

// Record is the zero value for a stack that was never stopped.
type Record struct {
	project.Stop
	// Stopped has the ids of the stack's services, until the start. So a stack that was removed service by service is stopped no more.
	Stopped []string `json:",omitempty"`
	// Held has those that must have no task now. It grows during a stop and shrinks during a start, in the order of depends_on.
	Held []string `json:",omitempty"`
	// HeldSince is Since, or that of an earlier stop whose start had not released all services.
	HeldSince time.Time
	// Started is zero until the start.
	Started time.Time `json:",omitzero"`
}

// Of returns the record of a service's stack. One that does not decode counts as none: it must not end a round over all services.
func Of(tx store.ReadTx, svc *store.Service) (rec Record) {
	if stack := svc.Spec.Labels[api.StackLabel]; stack != "" {
		_ = store.Try(func() { rec = Records.Get(tx, stack).Value })
	}
	return rec
}

// IsStopped reports whether a service's stack is. Its tasks may still be ending.
func IsStopped(tx store.ReadTx, svc *store.Service) bool {
	return slices.Contains(Of(tx, svc).Stopped, svc.Id)
}

// IsHeld reports whether a service must have no task.
func IsHeld(tx store.ReadTx, svc *store.Service) bool {
	return slices.Contains(Of(tx, svc).Held, svc.Id)
}

// OfStack returns nil unless a stack is stopped.
func OfStack(tx store.ReadTx, stack string) *project.Stop {
	rec := Records.Get(tx, stack).Value
	if !slices.ContainsFunc(rec.Stopped, func(id string) bool { return tx.Service(id) != nil }) {
		return nil
	}
	return &rec.Stop
}

// Refuse returns the error for a change of a stack that is stopped, and nil for any other.
func Refuse(tx store.ReadTx, stack string) error {
	if stop := OfStack(tx, stack); stop != nil {
		return reason.StackStopped.Mark(errkind.Conflict("%s", stop.Refusal(stack)))
	}
	return nil
}

// Release lets all services start that still wait for their turn. The transaction is refused if the stack is stopped before it commits.
func Release(tx store.WriteTx, stack string) {
	doc := Records.Get(tx, stack)
	tx.Add(Records.Expect(stack, doc.Version))

	if len(doc.Value.Held) > 0 {
		doc.Value.Held = nil
		tx.Add(Records.Put(stack, doc.Value))
	}
}

// Resumes reports whether a slot whose last task did not end by itself gets another one from a start, whatever its restart policy says.
// A job's does not, since it may have done its work.
func Resumes(tx store.ReadTx, svc *store.Service, last *store.Task) bool {
	return !svc.Job() && time.Unix(0, last.Created).Before(Of(tx, svc).Started)
}

// Interrupted reports whether it was the latest stop that has ended a task, and the last one of its slot has no successor yet.
func Interrupted(tx store.ReadTx, svc *store.Service, t, last *store.Task) bool {
	return Resumes(tx, svc, last) && !time.Unix(0, t.Updated).Before(Of(tx, svc).HeldSince)
}
