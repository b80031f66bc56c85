package known

var failures = []failure{{
	limit:     "an unchanged deploy can succeed during an unproven update",
	rule:      "4 success needs evidence",
	always:    []string{"TestShapeHistories/seed=106694"},
	sometimes: []string{"TestShapeHistories/seed=66404000192"},
}, {
	limit:     "a rollback of a service after one of its stack can undo a variable",
	rule:      "production changes only when asked",
	sometimes: []string{"TestTeamHistories/seed=66404000099"},
}, {
	limit:     "a recovery can leave a restore of several volumes half done",
	rule:      "a recovered state notices half a switch",
	always:    []string{"TestStorageStories/disaster-within-pair"},
	sometimes: []string{"TestStorageHistories"},
}, {
	limit:  "a recovery can start a task on an old copy of a formerly anonymous volume",
	rule:   "naming a volume keeps its content",
	always: []string{"TestStorageHistories/seed=91300000585"},
}}
