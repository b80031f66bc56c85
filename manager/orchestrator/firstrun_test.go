package orchestrator

import (
	"testing"

	"skein/runtime/reason"
)

func TestUpdateCompletesOnlyAfterItsVersionHasRun(t *testing.T) {
	// A route is an edit that begins a new update.
	const (
		onData       = "replicas=1 volume=d"
		pinned       = "global constraint=node.id==a"
		editThenDown = "service web image=v2; service web route=a.test; node a down; wait;"
		downThenEdit = "service web image=v2; node a down; service web route=a.test; wait;"
		addedSlot    = "service web image=v2 arch=arm64 constraint=node.id!=b; wait; node c arch=arm64;"
		backAndBad   = "crashes v2; node a ready; wait"
	)
	playStories(t, []story{
		{"an edit, and its node goes down", onData, editThenDown, "updating"},
		{"the node comes back", onData, editThenDown + "node a ready; wait", "v2 completed"},
		{"the version then crashes", onData, editThenDown + backAndBad, "paused"},

		{"an edit while its node is down", onData, downThenEdit, "updating"},
		{"that node comes back", onData, downThenEdit + "node a ready; wait", "v2 completed"},
		{"that version then crashes", onData, downThenEdit + backAndBad, "paused"},
		{"global, an edit while its node is down", pinned, downThenEdit, "updating"},
		{"global, that node comes back", pinned, downThenEdit + "node a ready; wait", "v2 completed"},
		{"global, an edit and its node is paused", pinned, "service web force=1 u.order=stop-first; service web route=a.test; node a pause", "v1 updating"},
		{"global, sent to another node", pinned, "service web image=v2 mem=8G; service web constraint=node.id==b; wait", "updating"},
		{"global, it runs there", pinned, "service web image=v2; service web constraint=node.id==b; wait", "v2 completed"},

		{"it has run, and left no history", pinned,
			"history 0; service web image=v2 u.order=stop-first; advance 3s agents; status web.a shutdown; service web route=a.test; node a pause", "completed"},
		{"it cannot start in the only slot, which is added", pinned, addedSlot + "status web.c rejected; wait", "v2 paused"},
		{"that failure is tolerated", pinned + " u.ratio=1", addedSlot + "status web.c rejected", "v1 completed"},
		{"it starts there", pinned, addedSlot + "wait", "v2 completed"},
		{"no replica is wanted", onData, editThenDown + "service web replicas=0", "completed"},
		{"parked", pinned, editThenDown + "service web constraint=node.id==none; wait", ""},
		{"failures are ignored", onData + " u.action=continue", editThenDown, "completed"},
		{"failures are ignored, and no update begins", onData + " u.action=continue", downThenEdit, ""},
		{"every failure is tolerated", "replicas=1 u.ratio=1", "service web image=v2; status web.1 rejected", "v1 completed"},
	})
}

func TestEditHidesNoFailureOfARunningUpdate(t *testing.T) {
	const (
		watchesLong = "replicas=2 u.monitor=60s"
		begun       = "service web image=v2; advance 8s agents;"
		crashesLate = "; advance 30s agents; crashes v2; wait"
	)
	for _, edit := range []string{"label=x", "route=a.test"} {
		playStories(t, []story{
			{edit + ", and a late crash", watchesLong, begun + "service web " + edit + crashesLate, "paused"},
			{edit + ", within the monitor time", watchesLong, begun + "service web " + edit + "; wait", "v2 v2 updating"},
			{edit + ", and all is well", watchesLong, begun + "service web " + edit + "; wait; wait; wait; wait", "v2 v2 completed"},
		})
	}
}

func TestUpdateThatMissesItsPortStaysPaused(t *testing.T) {
	const (
		single     = "replicas=1 volume=d"
		missesPort = string(reason.NotListening)
		prepared   = "service web image=v2; agents; agents; agents;"
		fails      = "status web.1 failed " + missesPort + "; advance 10s;"
		runsAnyway = "status web.1 running " + missesPort + "; wait;"
	)
	playStories(t, []story{
		{"a retry", single, prepared + fails + runsAnyway + "service web; wait", "v2 paused"},
		{"a label", single, prepared + fails + runsAnyway + "service web label=x; wait", "v2 paused"},
		{"a fix", single, prepared + fails + runsAnyway + "service web image=v3; wait", "v3 completed"},
		{"told to continue", single, prepared + fails + runsAnyway + "service web u.action=continue; wait", "v2 "},
		{"a later task has found the port", single, prepared + fails + "wait; service web; wait", "v2 "},
		{"it has paused for a crash", single, prepared + "status web.1 failed; advance 10s;" + runsAnyway + "service web; wait", "v2 "},
	})
}
