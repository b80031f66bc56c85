package known

// scripts begins the name of the test of a file in test/inproc/sim/data/testdata.
const scripts = "TestRolloutScripts/"

var failures = []failure{{
	limit: "a node that is out of memory can pause a good update",
	rule:  "every service runs in the end",
	sometimes: []string{
		scripts + "low-memory-pauses-rollback.script", // seed 550659
		scripts + "low-memory-pauses-update.script",   // seed 551431
		scripts + "low-memory-pauses-rotation.script", // seed 551531
		"TestRollouts/seed=98048000067",               // the only node kills the tasks of a deploy and of its rollback
	},
}, {
	limit: "an update can exceed its parallelism while tasks compete for a host port",
	rule:  "I10",
	always: []string{
		"TestSeeds/seed=16425000649", // a node returns from a reboot, and another service gets the port
		"TestSeeds/seed=16425000995", // a task of the superseded update gets the port, starts, and is stopped
	},
}, {
	limit:     "a recovery can leave a restore of several volumes half done",
	rule:      "a recovered state notices half a switch",
	always:    []string{"TestStorageStories/disaster-within-pair"},
	sometimes: []string{"TestStorageHistories"},
}, {
	limit:  "a recovery can go back to the copy from before a naming",
	rule:   "naming a volume keeps its content",
	always: []string{"TestStorageHistories/seed=91300000585"},
}, {
	limit:     "an unfinished move can hold up a task that has written nothing",
	rule:      "the copy of an unfinished move holds no task",
	always:    []string{"TestStorageStories/outage-after-unfinished-move"},
	sometimes: []string{"TestStorageHistories"},
}}
