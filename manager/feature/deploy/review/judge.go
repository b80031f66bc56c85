// Package review judges a plan by one list of rules, and writes nothing.
// See DESIGN.md.
package review

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"

	"skein/manager/api/project"
)

// Rule finds one kind of risk. It compares the stack before and after, so a bad state that a deploy leaves as it is never stops one.
type Rule struct {
	Code project.RiskCode
	// For lists the intents that the rule refuses.
	For []project.Intent
	// OfPreviews has the rule judge only previews. All other rules spare them, since their data is meant to be thrown away.
	OfPreviews bool
	// WarnsOthers has a plan that the rule does not judge say what it finds all the same: see Exposures.
	WarnsOthers bool
	When        Moment
	Check       func(*Change) []project.Risk

	// Refuses, Name and Unless are the rule's row in the manual: what the plan does, what --allow takes, and when it passes.
	Refuses, Name, Unless string
}

// Moment is the earliest at which a rule has what it needs. A client asks at the early ones, so that it builds nothing in vain.
type Moment int

const (
	// AfterPlan needs the complete plan.
	AfterPlan Moment = iota
	// BeforeBuilds needs the binds of a draft, whose services may lack their images.
	BeforeBuilds
	// BeforePlan needs only Before and the client's facts.
	BeforePlan
)

func (r Rule) judges(c *Change) bool { return c.Intent.Is(r.For...) && r.OfPreviews == c.IsPreview }

// Find returns what a change puts at stake by the rules of some moments, in the order of the names.
func Find(c *Change, moments ...Moment) (risks []project.Risk) {
	for _, rule := range Rules {
		if !rule.judges(c) || !slices.Contains(moments, rule.When) {
			continue
		}

		for _, risk := range rule.Check(c) {
			risk.Code = rule.Code
			risks = append(risks, risk)
		}
	}

	slices.SortFunc(risks, func(a, b project.Risk) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Cause, b.Cause)) })
	return slices.Compact(risks)
}

// Judge returns a refusal for each risk, or a plain fact if its name is allowed. knowsGate is false for a caller of the API that has
// sent no review. A client adds the advice on --allow itself.
func Judge(risks []project.Risk, allowed []string, knowsGate bool) (notices []project.PlanNotice) {
	for _, risk := range risks {
		if slices.Contains(allowed, risk.Name) {
			notices = append(notices, project.PlanNotice{Severity: project.Informs, Text: "allowed: " + risk.Cause})
			continue
		}

		refusal := risk.Refusal()
		if !knowsGate {
			refusal.Text += fmt.Sprintf(". If this is meant, add %q to the query", url.Values{project.AllowQuery: {risk.Name}}.Encode())
		}
		notices = append(notices, refusal)
	}
	return notices
}

// Exposures names the routes that a plan opens where the gate does not judge it, as in a rollback.
func Exposures(c *Change, to Reader) {
	for _, rule := range Rules {
		if !rule.WarnsOthers || rule.judges(c) {
			continue
		}

		for _, risk := range rule.Check(c) {
			to.Event(project.Exposes, "%s", risk.Cause)
		}
	}
}

// ofClient returns the rule for a risk that only a client can see, and that it has sent with its review.
func ofClient(code project.RiskCode) func(*Change) []project.Risk {
	return func(c *Change) (risks []project.Risk) {
		for _, risk := range c.Client.Risks {
			if risk.Code.OfClient() == code {
				risks = append(risks, risk)
			}
		}
		return risks
	}
}
