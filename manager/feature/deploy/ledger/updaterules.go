package ledger

import (
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// UpdateRules are what a deploy tells the orchestrator about a service beside its spec: see package updatestate.
type UpdateRules struct {
	KeepsFallback   bool `json:",omitempty"`
	DefaultOrder    bool `json:",omitempty"`
	OptionalOverlap bool `json:",omitempty"`
}

// NoteStopFirst is also for a service that the deploy does not write, since to name the default order need not change its spec.
func NoteStopFirst(tx store.WriteTx, want Service) {
	if want.NamesStopFirst != nil && *want.NamesStopFirst != updatestate.Read(tx, want.ID).NamedStopFirst {
		tx.Add(updatestate.SetNamedStopFirst(want.ID, *want.NamesStopFirst))
	}
}

// writeUpdateRules stores the rules together with the service. A rollback has no file that could change them.
func (r *Record) writeUpdateRules(tx store.WriteTx, want Service) {
	if want.Rules.KeepsFallback {
		tx.Add(updatestate.SetKeepsFallback(want.ID, true))
	}
	if want.Pace.LeftToSkein {
		tx.Add(updatestate.SetPace(want.ID, want.Pace))
	}
	if r.Source != project.FromProject {
		return
	}

	switch have := updatestate.Read(tx, want.ID); {
	case want.Rules.DefaultOrder == have.DefaultOrder && want.Rules.OptionalOverlap == have.OptionalOverlap:
	case have.OptionalOverlap && !HasStartFirst(want.Spec): // The note does not count for this spec, and a rollback needs it again.
	case want.Rules.OptionalOverlap:
		tx.Add(updatestate.SetOptionalOverlap(want.ID))
	default:
		tx.Add(updatestate.SetDefaultOrder(want.ID, want.Rules.DefaultOrder))
	}
}

// FailureActionInFile returns what the deployed file of a service says, which is empty if it leaves that open. history is the stack's.
func FailureActionInFile(history []*Record, service string) (action string, hasFile bool) {
	for _, rec := range history {
		// A change of variables copies the value, so that it outlasts the deploy in the history.
		tellsOfFile := rec.Source == project.FromProject || rec.Source == project.FromDocker || rec.Source == project.FromEnv
		if st := rec.Step(service); st != nil && tellsOfFile && rec.State != project.RolledBack {
			return st.FailureAction, true
		}
	}
	return "", false
}
