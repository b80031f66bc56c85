package known

// scripts begins the name of the test of a file in test/inproc/sim/data/testdata.
const scripts = "TestRolloutScripts/"

var failures = []failure{{
	limit: "a rotation goes back with a crashing version",
	rule:  "a rotation outlasts a crashing version",
	always: []string{
		scripts + "rotation-meets-crash.script",            // seed 2
		scripts + "rollback-after-late-rotation.script",    // seed 384
		scripts + "rollback-after-env-and-rotation.script", // seed 388
	},
	sometimes: []string{"TestTeamHistories"},
}, {
	limit: "a rollback can bring a rotated secret back",
	rule:  "a rotation outlasts a rollback by hand",
	always: []string{
		scripts + "rollback-after-late-rotation.script",    // seed 384
		scripts + "rollback-after-env-and-rotation.script", // seed 388
	},
	sometimes: []string{"TestTeamHistories"},
}, {
	limit:     "a version that fails every request can succeed",
	rule:      "4 success needs evidence",
	sometimes: []string{"TestRollouts/seed=1947", scripts + "old-replica-fails-too.script"},
}, {
	limit:  "a slow upgrade replaces containers",
	rule:   "containers survive an upgrade",
	always: []string{"TestMachines/slow-upgrade"},
}}
