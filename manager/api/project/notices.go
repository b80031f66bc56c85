package project

import (
	"slices"
	"strings"

	"skein/manager/api/printable"
	"skein/runtime/errkind"
)

// Severity says how much a PlanNotice matters.
type Severity string

// The severities, the gravest first.
const (
	Exposes Severity = "exposes" // somebody can reach or read what they could not before
	Warns   Severity = "warning" // the user should check or decide something
	Informs Severity = "note"    // what Skein does by itself, and the user might not expect
)

// PlanNotice is something that a person should read before a plan is applied.
type PlanNotice struct {
	Severity Severity
	Text     string
	// Refuses marks the reason for which managers will not apply the plan.
	Refuses bool `json:",omitempty"`
	// Allow is the name that lifts the refusal, if it can be lifted: see Risk.
	Allow string `json:",omitempty"`
	// Code names the rule behind such a refusal. "other-data" is no refusal: a person should confirm that rollback.
	Code RiskCode `json:",omitempty"`
	// AboutData marks a notice about volumes, bound paths or backups.
	AboutData bool `json:",omitempty"`
	// Routine marks a notice about a state that the stack's last deploy has reported already. People are shown it only if they ask.
	Routine bool `json:",omitempty"`
}

// rank orders severities. One that a later version has added comes first, since it may be grave.
func (s Severity) rank() int {
	return slices.Index([]Severity{Exposes, Warns, Informs}, s)
}

// RankedNotices returns all that a plan has to say, each text once and the gravest first. The plan of a drain has only Warnings.
func (p Plan) RankedNotices() (ranked []PlanNotice) {
	ranked = slices.Clone(p.Notices)
	for _, text := range p.Warnings {
		if !slices.ContainsFunc(ranked, func(n PlanNotice) bool { return n.Text == text }) {
			ranked = append(ranked, PlanNotice{Severity: Warns, Text: text})
		}
	}
	slices.SortStableFunc(ranked, func(a, b PlanNotice) int { return a.Severity.rank() - b.Severity.rank() })
	seen := map[string]bool{}
	return slices.DeleteFunc(ranked, func(n PlanNotice) bool {
		repeated := seen[n.Text]
		seen[n.Text] = true
		return repeated
	})
}

// Refusal says why managers will not apply a plan; nil if they will.
func (p Plan) Refusal() error {
	var reasons []string
	for _, n := range p.Notices {
		if n.Refuses {
			reasons = append(reasons, printable.Line(n.Text))
		}
	}

	if len(reasons) == 0 {
		return nil
	}
	return errkind.Invalid("%s", strings.Join(reasons, "\n"))
}
