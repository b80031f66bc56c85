package policy

import (
	"math/rand/v2"
	"testing"

	"skein/manager/api/route"
	"skein/manager/store/updatestate"
)

func TestDecide(t *testing.T) {
	type rules = updatestate.Rules

	stopFirst := Update{Phase: Updating, Revision: 2, Parallelism: 1, SharesNodes: true}
	startFirst := stopFirst
	startFirst.StartsFirst = true
	routed := startFirst
	routed.IsRouted = true

	unpaced := updatestate.Pace{LeftToSkein: true, LargestBatch: 4}
	recallOf := func(revision uint64) rules { return rules{Recall: &route.Split{Revisions: []uint64{revision}}} }

	firstOfTwo := Slots{Outdated: 1, Begun: 1, Watched: 1, ServingOld: 2, ServingNew: 1}
	proven := Slots{Outdated: 2, Begun: 1, Proven: 1, Watched: 1, ServingOld: 3, ServingNew: 1}
	passed := Slots{Outdated: 9, Begun: 1, Proven: 1, Passed: 1, ServingOld: 9, ServingNew: 1}
	secondStarts := Slots{Outdated: 8, Begun: 2, Starting: 1, Coming: 1, Proven: 1, Passed: 1, ServingOld: 9, ServingNew: 1}
	afterFailure := secondStarts
	afterFailure.Failed = 1

	begins := Decision{MayBegin: true}
	for _, tt := range []struct {
		name   string
		update Update
		rules  rules
		slots  Slots
		want   Decision
	}{
		{"no update", Update{}, rules{}, firstOfTwo, Decision{}},
		{"the first slot", stopFirst, rules{}, Slots{Outdated: 2, ServingOld: 2}, begins},
		{"stop-first awaits the proof", stopFirst, rules{}, firstOfTwo, Decision{Wait: ForProof}},
		{"a pair without a route", startFirst, rules{Pace: unpaced}, firstOfTwo, Decision{Keep: Keep{All: true}, Wait: ForProof}},
		{"a routed pair", routed, rules{Pace: unpaced}, firstOfTwo, Decision{MayBegin: true, Keep: Keep{All: true}}},
		{"a routed pair with a pace", routed, rules{}, firstOfTwo, Decision{Keep: Keep{All: true}, Wait: ForProof}},
		{"all at once", Update{Phase: Updating}, rules{}, firstOfTwo, begins},
		{"failures are ignored", Update{Phase: Updating, Parallelism: 1, IgnoresFailures: true}, rules{}, firstOfTwo, begins},
		{"a rollback", Update{Phase: RollingBack, Parallelism: 1}, recallOf(2), firstOfTwo, begins},
		{"a tolerated failure", stopFirst, rules{}, Slots{Outdated: 2, Begun: 1, Failed: 1, ServingOld: 2}, begins},
		{"a long monitor time", startFirst, rules{KeepsFallback: true}, proven, Decision{MayBegin: true, Keep: Keep{Last: true}}},
		{"an earlier attempt has passed", startFirst, rules{KeepsFallback: true},
			Slots{Begun: 1, Coming: 1, NeedRoom: 1, ServingOld: 1, PassedEarlier: 1}, Decision{Wait: ForStart}},
		{"a retry holds even all at once", Update{Phase: Updating}, rules{}, Slots{Outdated: 2, Proven: 1, OnTrial: 1}, Decision{Wait: ForProof}},
		{"a retry holds no broken slot", stopFirst, rules{}, Slots{Outdated: 2, Broken: 1, OnTrial: 1}, begins},
		{"a retry whose failure is ignored", Update{Phase: Updating, IgnoresFailures: true}, rules{}, Slots{Outdated: 2, OnTrial: 1}, begins},
		{"a retry of the last slot", stopFirst, rules{}, Slots{OnTrial: 1}, Decision{Wait: ForMonitor}},
		{"a delay", stopFirst, rules{}, Slots{Outdated: 1, Begun: 1, Delaying: 1}, Decision{Wait: ForDelay}},
		{"batches grow", startFirst, rules{Pace: unpaced}, secondStarts, begins},
		{"stop-first ones do not", stopFirst, rules{Pace: unpaced}, secondStarts, Decision{Wait: ForStart}},
		{"nor those after a failure", startFirst, rules{Pace: unpaced}, afterFailure, Decision{Wait: ForStart}},
		{"nor those in doubt", startFirst, rules{Pace: unpaced, Hold: updatestate.HoldCapacity}, passed, Decision{Keep: Keep{All: true}, Wait: ForResponses}},
		{"recalled", stopFirst, recallOf(2), passed, Decision{Wait: ForResponses}},
		{"an earlier version is recalled", stopFirst, recallOf(1), passed, begins},
		{"the last task is watched", stopFirst, rules{}, Slots{Begun: 1, Watched: 1}, Decision{Wait: ForMonitor}},
		{"completion is held", stopFirst, rules{Hold: updatestate.HoldCompletion}, Slots{Begun: 1, Passed: 1}, Decision{Wait: ForResponses}},
		{"no slot has a node", stopFirst, rules{}, Slots{Begun: 1, Stranded: 1}, Decision{Wait: ForNode}},
		{"one has", stopFirst, rules{}, Slots{Begun: 2, Stranded: 1, Passed: 1, Serving: 1}, Decision{Complete: true}},
		{"the version has not run", stopFirst, rules{}, Slots{Wanting: 1}, Decision{Wait: ForStart}},
		{"it has in one slot", stopFirst, rules{}, Slots{Wanting: 2, HasRun: 1}, Decision{Complete: true}},
		{"no slot wants a task", stopFirst, rules{}, Slots{}, Decision{Complete: true}},
		{"a rollback needs no run", Update{Phase: RollingBack}, rules{}, Slots{Wanting: 1}, Decision{Complete: true}},
		{"nor an update that ignores failures", Update{Phase: Updating, IgnoresFailures: true}, rules{}, Slots{Wanting: 1}, Decision{Complete: true}},
		{"nor one that has tolerated a failure", stopFirst, rules{}, Slots{Begun: 1, Failed: 1, Wanting: 1}, Decision{Complete: true}},
		{"paused at once", Update{Phase: PausedForTasks}, rules{}, firstOfTwo, Decision{Keep: Keep{InPlaceOfNew: true}}},
		{"paused later", Update{Phase: PausedForTasks}, rules{}, passed, Decision{}},
		{"paused by the judge", Update{Phase: PausedForResponses}, rules{}, passed, Decision{Keep: Keep{InPlaceOfNew: true}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := Decide(tt.update, tt.rules, tt.slots); got != tt.want {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestAHoldNeverLetsAnUpdateGoFurther(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	n := func() int { return random.IntN(3) }

	for range 10_000 {
		update := Update{Updating, 1, uint64(n()), n() > 0, n() > 0, n() == 0, n() > 0}
		rules := updatestate.Rules{KeepsFallback: n() > 0, Pace: updatestate.Pace{LeftToSkein: true, LargestBatch: uint64(2 * n())}}
		slots := Slots{n(), n(), n(), n(), n(), n(), n(), n(), n(), n(), n(), n(), n(), n(), n(), n(), n(), n(), n(), n(), n()}

		free := Decide(update, rules, slots)
		rules.Hold = updatestate.Hold(n())
		held := Decide(update, rules, slots)

		advances := held.MayBegin && !free.MayBegin || held.Complete && !free.Complete
		keepsLess := free.Keep.All && !held.Keep.All || free.Keep.Last && !held.Keep.Last
		if advances || keepsLess {
			t.Fatalf("%+v, %+v, %+v: got %+v, and %+v without the hold", update, rules, slots, held, free)
		}
	}
}
