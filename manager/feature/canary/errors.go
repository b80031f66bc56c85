package canary

import (
	"fmt"
	"slices"
	"time"

	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/store"
	"skein/manager/store/canarystate"
)

const (
	// maxDoubt is by how much settled time a step is extended while the new version looks worse, but not clearly so.
	maxDoubt = 30 * time.Second
	// coldStart is the least time in which a new task may fail requests. Half of a long monitor time replaces it.
	coldStart = 2 * time.Second
	// recovery is the time that an app gets to connect again once the stack around it has settled.
	recovery = 5 * time.Second
)

func (o *observation) readAnswers(tx store.ReadTx, svc *store.Service, state canarystate.State, traffic route.Traffic, now time.Time) {
	next := versionOf(tx, svc, state.New)
	o.answers.SetLimit(svc.Spec.Labels, o.wasOverloaded)
	o.answers.Read(traffic, versionOf(tx, svc, state.Old), next, now)

	o.heard = now.Add(-traffic.Silence)
	o.settled = answers.SettledAround(tx, svc, now).Add(recovery)
	o.disturbedNow = o.settled.After(now)
	if o.literal { // max-errors allows nothing for a cold start
		return
	}
	grace := coldStart
	if config := svc.Spec.UpdateConfig; config != nil {
		grace = max(grace, config.Monitor/2)
	}
	if warm := next.LastStart.Add(grace + route.ReportBusy); warm.After(o.settled) {
		o.settled = warm
	}
}

// wasOverloaded reports whether a limit kept requests waiting when the canary began. The observation of the last step may be nil.
func wasOverloaded(last *observation, state canarystate.State, traffic route.Traffic) bool {
	if last != nil && last.step.started == state.Started.UnixNano() {
		return last.wasOverloaded
	}

	// A new leader cannot tell, and must not abort a good version for an overload that is older.
	return traffic.Since.After(state.Started) || answers.IsOverloaded(traffic, state.Old)
}

// versionOf keeps the revisions that have no serving task at the moment, since their requests count too.
func versionOf(tx store.ReadTx, svc *store.Service, revisions []uint64) answers.Version {
	version := answers.VersionOf(tx, svc.Id, func(t *store.Task) bool { return slices.Contains(revisions, t.Revision) })
	version.Revisions = revisions
	return version
}

// judgeAnswers compares the failed requests of both versions. At the end of a step, which final stands for, it needs less evidence.
func (r review) judgeAnswers(final bool) answers.Verdict {
	rule := answers.Rule{Margin: r.set.MaxErrors / 100, Failures: answers.Fewest, Chance: 1e-4, Literal: r.seen.literal}
	switch {
	case !rule.Literal && !rollout.ComparesAnswers(r.svc.Spec.Labels):
		return answers.Verdict{}
	case final && rule.Literal:
		rule.Failures = 1
	case final:
		rule.Failures = 3
		rule.Chance = 1e-3
	}
	// The old version gets no requests after a blue/green switch, so those from before stand in. A new leader has none. Whoever asks for
	// a canary still wants a failing version stopped, so the old one is then taken to be sound, on evidence too thin to blame a few percent.
	rule.Assumed = r.seen.baseline
	if rule.Assumed.Requests < answers.Enough && rule.Assumed.Failed == 0 {
		rule.Assumed = answers.Count{Requests: 100}
	}
	verdict := answers.Compare(rule, r.seen.answers.Samples, r.seen.settled, r.seen.heard)
	if verdict.Old.Requests == 0 {
		verdict.Old = r.seen.baseline
	}
	return verdict
}

// tooManyErrors says why the new version fails more requests than allowed, or nothing.
func (r review) tooManyErrors(final bool) string {
	verdict := r.judgeAnswers(final)
	if verdict.Finding != answers.Worse {
		return ""
	}
	return fmt.Sprintf("%s%s; max-errors is %v%%", verdict, r.seen.answers.ExplainShedding(), r.set.MaxErrors)
}

// inDoubt reports whether a step that has had its time should go on, because more answers may show a regression.
func (r review) inDoubt() bool {
	extended := r.now.Sub(r.seen.first.at) - r.set.Interval
	patient := min(extended, r.now.Sub(r.seen.settled)) < maxDoubt && extended < r.set.Timeout
	finding := r.judgeAnswers(true).Finding
	// A fault may have kept all requests from the new version for the whole step.
	unheard := finding == answers.NotCompared && r.seen.disturbedNow
	return patient && (finding == answers.Suspect || unheard || r.awaitsQueue())
}

// awaitsQueue reports whether requests that are queued now may yet count as errors.
func (r review) awaitsQueue() bool {
	countsErrors := r.seen.literal || rollout.ComparesAnswers(r.svc.Spec.Labels)
	return countsErrors && r.seen.answers.FallsBehind()
}

// lackingEvidence says so if the new version has failed most of its requests, and only before things had settled. One failure of one
// request is chance.
func (r review) lackingEvidence() string {
	verdict := r.judgeAnswers(true)
	if !verdict.MostlyFails() || verdict.New.Failed < answers.Fewest {
		return ""
	}
	return "nothing shows that it works: " + verdict.String() + r.seen.answers.ExplainShedding()
}
