package canary

import (
	"fmt"
	"time"

	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/store"
	"skein/manager/store/canarystate"
)

// maxDoubt is by how much undisturbed time a step is extended while the new version looks worse, but not clearly so.
const maxDoubt = 30 * time.Second

func (o *observation) readAnswers(tx store.ReadTx, svc *store.Service, state canarystate.State, traffic route.Traffic, now time.Time) {
	circumstances := o.surroundings.Look(tx, svc, state.New, now)
	o.answers.Read(traffic, state.Old, state.New, circumstances)
	o.heard = now.Add(-traffic.Silence)
	o.disturbedNow = circumstances.Disturbed()
	if o.disturbedNow || circumstances.Cold > 0 {
		o.disturbed = now
	}
}

// judgeAnswers compares the failed requests of both versions. At the end of a step, which final stands for, it needs less evidence.
func (r review) judgeAnswers(final bool) answers.Verdict {
	rule := answers.DeployRule
	rule.Margin = r.set.MaxErrors / 100
	rule.Literal = r.seen.answers.Literal
	switch {
	case !rule.Literal && !rollout.ComparesAnswers(r.svc.Spec.Labels):
		return answers.Verdict{}
	case final && rule.Literal:
		rule.Failures = 1
	case final:
		rule.Failures = 3
		rule.Chance = 1e-3
	}
	verdict := answers.Judge(rule, r.seen.baseline, r.seen.answers.Samples, r.seen.heard)
	if old := verdict.Old; old.Requests < answers.Enough && old.Failed == 0 {
		// The old version gets no requests after a blue/green switch, and a new leader has none from before. Whoever asks for a canary
		// still wants a failing version stopped, so the old one is taken to be sound, on evidence too thin to blame a few percent on the new one.
		const assumedRequests = 100
		verdict = answers.Judge(rule, answers.Count{Requests: assumedRequests}, r.seen.answers.Samples, r.seen.heard)
		verdict.Old = old
	}
	return verdict
}

// tooManyErrors says why the new version fails more requests than allowed, or nothing.
func (r review) tooManyErrors(final bool) string {
	verdict := r.judgeAnswers(final)
	if verdict.Finding != answers.Worse {
		return ""
	}
	return fmt.Sprintf("%s; max-errors is %v%%", verdict.Describe("requests"), r.set.MaxErrors)
}

// inDoubt reports whether a step that has had its time should go on, because more answers may show a regression.
func (r review) inDoubt() bool {
	extended := r.now.Sub(r.seen.first.at) - r.set.Interval
	patient := min(extended, r.now.Sub(r.seen.disturbed)) < maxDoubt && extended < r.set.Timeout
	finding := r.judgeAnswers(true).Finding
	// A fault may have kept all requests from the new version for the whole step.
	unheard := finding == answers.NotCompared && r.seen.disturbedNow
	return patient && (finding == answers.Suspect || unheard)
}

// lackingEvidence says so if the new version has failed most of its requests, and only had an excuse for that. One failure of one
// request is chance.
func (r review) lackingEvidence() string {
	verdict := r.judgeAnswers(true)
	if !verdict.MostlyFails() || verdict.New.Failed < answers.DeployRule.Failures {
		return ""
	}
	return "nothing shows that it works: " + verdict.Describe("requests")
}
