package orchestrator

import "testing"

func TestUpdateCompletesOnlyAfterItsVersionHasRun(t *testing.T) {
	const (
		onData       = "replicas=1 volume=d"
		pinned       = "global constraint=node.id==a"
		editThenDown = "service web image=v2; service web label=x; node a down; wait;"
		downThenEdit = "service web image=v2; node a down; service web label=x; wait;"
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
		{"global, an edit and its node is paused", pinned, "service web force=1 u.order=stop-first; service web label=x; node a pause", "v1 updating"},
		{"global, sent to another node", pinned, "service web image=v2 mem=8G; service web constraint=node.id==b; wait", "updating"},
		{"global, it runs there", pinned, "service web image=v2; service web constraint=node.id==b; wait", "v2 completed"},

		{"it has run, and left no history", pinned,
			"history 0; service web image=v2 u.order=stop-first; advance 3s agents; status web.a shutdown; service web label=x; node a pause", "completed"},
		{"no replica is wanted", onData, editThenDown + "service web replicas=0", "completed"},
		{"parked", pinned, editThenDown + "service web constraint=node.id==none; wait", ""},
		{"failures are ignored", onData + " u.action=continue", editThenDown, "completed"},
		{"failures are ignored, and no update begins", onData + " u.action=continue", downThenEdit, ""},
		{"every failure is tolerated", "replicas=1 u.ratio=1", "service web image=v2; status web.1 rejected", "v1 completed"},
	})
}
