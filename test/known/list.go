package known

var failures = []failure{{
	limit:  "an update can exceed its parallelism while tasks compete for a place on a node",
	rule:   "no more slots are down than the parallelism allows",
	always: []string{"TestParallelismWithScarcePlaces"},
}, {
	limit:     "an unchanged deploy can succeed during an unproven update",
	rule:      "4 success needs evidence",
	always:    []string{"TestShapeHistories/seed=106694"},
	sometimes: []string{"TestShapeHistories/seed=66404000192"},
}, {
	limit:     "a scale-down can worsen the spread beside a crashing replica",
	rule:      "5 the spread gets no worse",
	sometimes: []string{"TestShapeHistories/seed=108665"},
}, {
	limit:     "an app can count as healthy while a replica cannot leave a blocked node",
	rule:      "7 status, why and the verdict agree",
	sometimes: []string{"TestRollouts/seed=66404000487"},
}, {
	limit:     "a deploy can fail for errors of a service that it has not changed",
	rule:      "3 judged for what it caused",
	sometimes: []string{"TestRollouts/seed=66404000183"},
}, {
	limit:     "such a deploy stays in place",
	rule:      "2 back to the last good version",
	sometimes: []string{"TestRollouts/seed=66404000183"},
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
}, {
	limit:     "an unfinished move can hold up a task that has written nothing",
	rule:      "the copy of an unfinished move holds no task",
	always:    []string{"TestStorageStories/outage-after-unfinished-move"},
	sometimes: []string{"TestStorageHistories"},
}, {
	limit: "a release that leaks can cost a good replica on a nearly full node",
	rule:  "a shortage costs no innocent extra replica",
	// The kernel chooses among six workers of nearly the same size, of which two are the bad release's.
	sometimes: []string{"TestSmallMachines/bad-release-start-first"},
}}
