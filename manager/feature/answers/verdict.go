package answers

import (
	"cmp"
	"slices"

	"skein/manager/store"
)

// finding is the result of one check. The zero value says that it has no objection.
type finding struct {
	kind findingKind
	// holds has the services that have to wait, with what their old tasks are needed for. text tells the user why, and may be empty.
	holds map[*store.Service]hold
	text  string

	fault *Fault

	// notes and warnings are for a change that succeeds.
	notes, warnings []string
}

type findingKind int

const (
	noObjection findingKind = iota
	noNewTask               // until there is one, the tasks decide
	unheard                 // the new version has yet to respond
	doubted                 // it looks worse
	faulty
)

func faultFound(fault *Fault) finding { return finding{kind: faulty, fault: fault} }

// firstFault returns nil if none of the findings has one.
func firstFault(findings []finding) *Fault {
	for _, f := range findings {
		if f.kind == faulty {
			return f.fault
		}
	}
	return nil
}

// verdict turns the findings of all checks into the record and the outcome. A fault fails the change. Otherwise it waits for each
// service that is unheard or doubted, and may succeed once there is none.
func verdict(rec *Record, findings []finding) Outcome {
	out := Outcome{Waits: map[string]string{}, holds: map[string]hold{}}
	rec.Doubted = nil
	rec.Unheard = nil

	rec.Fault = cmp.Or(rec.Fault, firstFault(findings))
	if rec.Fault != nil {
		return Outcome{}
	}

	for _, f := range findings {
		out.Notes = append(out.Notes, f.notes...)
		out.Warnings = append(out.Warnings, f.warnings...)

		for svc, held := range f.holds {
			out.addHold(svc.Id, held)
			if f.kind != noNewTask {
				out.Waits[svc.Name] = f.text
			}

			if f.kind == doubted {
				rec.Doubted = append(rec.Doubted, svc.Name)
			} else {
				rec.Unheard = append(rec.Unheard, svc.Name)
			}
		}
	}

	slices.Sort(rec.Doubted) // The record is written whenever it differs.
	return out
}
