package history

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/test/lib/seeds"
)

// dumped returns a dump of an hour. Targets know only its stored size.
func dumped(at int, size int64) volume.Point {
	return with(saved(at, "pg"), func(p *volume.Point) {
		p.Kind = volume.DumpPoint
		p.Members[0].Size = -1
		p.Members[0].Stored = size
	})
}

// dumps returns one for each size, from the hour 1 on.
func dumps(sizes ...int64) (h History) {
	for i, size := range sizes {
		h = append(h, dumped(i+1, size))
	}
	return h
}

func acceptedAt(at int, p volume.Point) volume.Point {
	return with(p, func(p *volume.Point) { p.NextAcceptance = hour(at) })
}

func keepLast(count int, now time.Time) Keeping {
	return Keeping{Keep: map[string]backup.Keep{"pg": {Count: count}}, LastRun: now, Now: now}
}

func TestWhatStaysAroundAShrink(t *testing.T) {
	snapshot := func(at int, member string, size int64) volume.Point {
		return with(saved(at, member), func(p *volume.Point) { p.Members[0].Size = size })
	}

	for _, test := range []struct {
		name    string
		history History
		before  string // the hours of the last backups before a shrink
		removed string // with "keep: 1"
	}{
		{name: "a quarter is no shrink", history: dumps(4000, 1000, 1000), removed: "2,1"},
		{name: "a slow decline", history: dumps(4000, 2000, 1000, 500), removed: "3,2,1"},
		{name: "a small dump fails", history: dumps(4000, 4000, 400), before: "2", removed: "1"},
		{name: "and goes on failing", history: dumps(4000, 400, 400, 400), before: "1", removed: "3"},
		{name: "it grows back", history: dumps(4000, 400, 4000, 4000), before: "1", removed: "3"},
		{name: "and is verified", history: append(dumps(4000, 400), verified(dumped(3, 1000))), removed: "2,1"},
		{name: "a small one is verified", history: append(dumps(4000, 400), verified(dumped(3, 400))), before: "1"},
		{name: "an earlier one was verified", history: History{verified(dumped(1, 4000)), dumped(2, 4000), dumped(3, 400)}, before: "2"},
		{name: "a person has removed it", history: History{acceptedAt(2, dumped(1, 4000)), dumped(3, 400)}, removed: "1"},
		{name: "a person has removed a later one", history: History{acceptedAt(3, dumped(1, 4000)), dumped(2, 400), dumped(4, 400)}, before: "1"},
		{name: "it swings", history: dumps(4000, 400, 4000, 400, 3000, 400, 4000, 400), before: "1,7", removed: "6,5,4,3"},
		{name: "it falls in steps", history: dumps(900, 90, 90000, 9000, 900, 90), before: "1,3,4,5"},
		{name: "sizes are not known", history: dumps(4000, -1, -1), removed: "2,1"},
		{name: "an incomplete one", history: History{dumped(1, 4000), incomplete(dumped(2, 400)), dumped(3, 4000)}, removed: "2,1"},
		{name: "an emptied volume", history: History{saved(1, "pg"), snapshot(2, "pg", 4096), snapshot(3, "pg", 4096)}, before: "1"},
		{name: "temporary files", history: History{snapshot(1, "pg", smallData-1), snapshot(2, "pg", 4096)}, removed: "1"},
		{name: "other data", history: History{saved(1, "pg"), snapshot(2, "pg:b", 4096)}},
	} {
		t.Run(test.name, func(t *testing.T) {
			var before History
			for _, s := range test.history.Shrinks("pg") {
				before = append(before, s.Before)
			}
			if got := hours(before); got != test.before {
				t.Errorf("the last before a shrink are %q, want %q", got, test.before)
			}

			plan := test.history.PlanRetention(keepLast(1, test.history[len(test.history)-1].Time))
			if got := hours(plan.Remove); got != test.removed {
				t.Errorf("%q are removed, want %q", got, test.removed)
			}
		})
	}
}

// TestRandomSizes applies retention after each of many dumps, so the planner sees only what it has left itself.
func TestRandomSizes(t *testing.T) {
	// Each size is a sharp shrink against the next.
	sizes := []int64{100, 1000, 10_000, 100_000}

	seeds.Backups.Play(t, *firstSeed, *histories/20, func(t *testing.T, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 1))
		keep := 1 + random.IntN(3)
		verifyOneIn := []int{5, 1000}[random.IntN(2)]

		var target History
		var unsettled History // all backups before a shrink, whether or not they still exist
		var first time.Time   // of the last one that came while none was unsettled
		size := sizes[0]
		for at := range 100 {
			if random.IntN(3) == 0 {
				size = sizes[random.IntN(len(sizes))]
			}
			next := dumped(at, size)
			if at > 0 && size < target[len(target)-1].Stored() {
				unsettled = append(unsettled, target[len(target)-1])
				if len(unsettled) == 1 {
					first = unsettled[0].Time
				}
			}
			if random.IntN(verifyOneIn) == 0 {
				next = verified(next)
				unsettled = unsettled.where(func(p volume.Point) bool { return p.Stored() > size })
			}

			target = append(target, next)
			removed := target.PlanRetention(keepLast(keep, next.Time)).Remove
			target = target.where(func(p volume.Point) bool { return !slices.ContainsFunc(removed, isAt(p.Time)) })

			// A backup before a shrink may give way only to a later one that is as large, and the first to none.
			for _, p := range unsettled {
				standsIn := func(other volume.Point) bool {
					return !p.Time.Equal(first) && other.Time.After(p.Time) && other.Stored() >= p.Stored()
				}
				if !slices.ContainsFunc(target, isAt(p.Time)) && !slices.ContainsFunc(target, standsIn) {
					t.Fatalf("after %d dumps, %s with %d bytes is gone", at+1, p, p.Stored())
				}
			}

			// One pair for the first shrink, one for each size that can shrink, and the last verified backup.
			if most := keep + 2*len(sizes) + 1; len(target) > most {
				t.Fatalf("after %d dumps the target has %d, want at most %d", at+1, len(target), most)
			}
		}
	})
}

func isAt(moment time.Time) func(volume.Point) bool {
	return func(p volume.Point) bool { return p.Time.Equal(moment) }
}
