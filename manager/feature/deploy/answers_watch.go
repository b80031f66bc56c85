package deploy

import (
	"cmp"
	"slices"
	"time"

	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/canarystate"
)

// watch is what this leader has seen of the answers of one service. The next leader begins with nothing, and gathers its own evidence.
type watch struct {
	traffic       route.Traffic
	surroundings  answers.Surroundings
	circumstances answers.Circumstances

	revisions []uint64    // of the new version
	witness   *store.Task // its oldest serving task, whose log explains a failure
	liveSince time.Time   // when such a task was first seen

	clients            answers.Series
	tests              map[string]*answers.Series // by route
	oldTests, newTests *testRound
	nextTests          time.Time
	passedEarly        bool // a round had no failure, but old tasks may have answered it
	untestable         bool // none of the tested routes is left

	doneSince time.Time // of the tasks
	calmSince time.Time // the last time at which failures had another explanation
}

// result is the weightiest verdict among those on the requests of clients and on each tested route.
type result struct {
	answers.Verdict
	route      string // empty for the requests of clients
	hasTraffic bool   // those are enough to show that the new version is no worse
}

// String puts the counts into words.
func (r result) String() string {
	if r.route == "" {
		return r.Describe("requests")
	}
	return r.Describe("test requests for " + r.route)
}

func (w *watch) readTasks(tx store.ReadTx, svc *store.Service, now time.Time) {
	upToDate := orchestrator.UpToDate(tx, svc)
	w.witness = nil
	tx.EachTaskOfService(svc.Id, func(ref store.TaskRef) bool {
		t := ref.Task()
		if !answers.Serves(tx, ref) || !upToDate(t) {
			return true
		}
		if !slices.Contains(w.revisions, t.Revision) {
			w.revisions = append(w.revisions, t.Revision)
		}
		if w.witness == nil || t.Started < w.witness.Started {
			w.witness = t
		}
		w.liveSince = cmp.Or(w.liveSince, now)
		return true
	})
}

func (w *watch) readAnswers(tx store.ReadTx, svc *store.Service, c *comparison, now time.Time) {
	w.circumstances = w.surroundings.Look(tx, svc, w.revisions, now)
	if w.circumstances.Disturbed() || w.circumstances.Cold > 0 {
		w.calmSince = now
	}
	judged := w.revisions
	if canary := canarystate.States.Get(tx, svc.Id); canary.Version != 0 && canary.Value.Phase == canarystate.Running {
		judged = nil // until its promotion a canary judges for itself
	}
	w.clients.Read(w.traffic, c.Old, judged, w.circumstances)
	if w.newTests.ended() {
		w.takeRound(w.newTests, now)
		w.newTests = nil
	}
	for _, series := range w.tests {
		series.Add(answers.Count{}, answers.Count{}, w.circumstances)
	}
}

func (w *watch) takeRound(round *testRound, now time.Time) {
	var failed uint64
	for _, count := range round.counts {
		failed += count.Failed
	}
	if !round.final && failed == 0 {
		w.passedEarly = true
		return
	}
	w.nextTests = now.Add(testPause)
	// A request may take seconds, so an excuse at either end of it counts.
	during := w.circumstances
	during.Cold = max(during.Cold, round.circumstances.Cold)
	during.Awaited = cmp.Or(during.Awaited, round.circumstances.Awaited)
	for name, count := range round.counts {
		if w.tests[name] == nil {
			w.tests[name] = &answers.Series{}
		}
		w.tests[name].Add(answers.Count{}, count, during)
	}
}

func (w *watch) judge(c *comparison, now time.Time) result {
	heard := now.Add(-w.traffic.Silence)
	found := result{Verdict: answers.Judge(answers.DeployRule, c.Baseline, w.clients.Samples, heard)}
	found.hasTraffic = found.Finding == answers.NoWorse && min(found.Old.Requests, found.New.Requests) >= answers.Enough
	for _, name := range keys(w.tests) {
		if tested := answers.Judge(answers.DeployRule, c.Tests[name], w.tests[name].Samples, heard); tested.Finding > found.Finding {
			found = result{Verdict: tested, route: name}
		}
	}
	return found
}

// needsTests reports whether test requests to the new version could tell more than is known.
func (w *watch) needsTests(c *comparison, found result, tasksDone bool) bool {
	if len(c.Tests) == 0 || w.untestable || found.hasTraffic || w.passedEarly && !tasksDone {
		return false
	}
	for name, series := range w.tests {
		if answers.Judge(answers.DeployRule, c.Tests[name], series.Samples, time.Time{}).Finding == answers.Suspect {
			return true
		}
	}
	return len(w.tests) == 0
}

// awaitsCounts reports whether answers may still be on their way, as they are after a short monitor time or a change of the leader.
func (w *watch) awaitsCounts(c *comparison, found result, now time.Time) bool {
	if found.hasTraffic {
		return false
	}
	if w.oldTests != nil && !w.oldTests.ended() {
		return true
	}
	return c.Baseline.Requests > 0 && (!w.traffic.Complete || now.Sub(w.liveSince) < 2*route.ReportBusy)
}

// outOfPatience reports whether a service whose tasks are done has waited long enough for answers.
func (w *watch) outOfPatience(found result, now time.Time) bool {
	w.doneSince = cmp.Or(w.doneSince, now)
	waited := now.Sub(w.doneSince)
	if min(waited, now.Sub(w.calmSince)) >= maxDoubt {
		return true
	}
	return waited >= maxDisturbed && !found.MostlyFails() // that waits for the excuse to end, or for the deploy's timeout
}
