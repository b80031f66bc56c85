package history

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/test/lib/seeds"
	"skein/test/lib/tier"
)

var (
	histories = flag.Uint64("histories", 1000, "how many TestRandomHistories plays")
	firstSeed = flag.Uint64("from", 0, "the seed of the first of them")
)

// defect is a way in which the planner is told less than the truth, as it was before backups carried facts.
type defect func(*volume.Point)

// TestRandomHistories mixes backups, verifications, interrupted runs, new data under old names, emptied data, changes of "keep" and
// restores. It judges by what really happened, which the planner does not see.
func TestRandomHistories(t *testing.T) {
	seeds.Backups.Play(t, *firstSeed, *histories, func(t *testing.T, seed uint64) {
		if err := playHistory(seed, func(*volume.Point) {}); err != nil {
			t.Fatal(err)
		}
	})
}

func TestPlantedDefectsAreFound(t *testing.T) {
	tier.InCI(t)

	for name, planted := range map[string]defect{
		"identities are ignored":    func(p *volume.Point) { p.Members[0].Identity, p.Members[len(p.Members)-1].Identity = "same", "same" },
		"proofs are forgotten":      func(p *volume.Point) { p.Verified = "" },
		"half a backup passes":      func(p *volume.Point) { p.Missing = 0 },
		"sizes are unknown":         func(p *volume.Point) { p.Members[0].Size, p.Members[0].Stored = -1, -1 },
		"members are counted apart": func(p *volume.Point) { p.Members = p.Members[:1] },
	} {
		found := false
		for seed := uint64(0); seed < 200 && !found; seed++ {
			found = playHistory(seed, planted) != nil
		}
		if !found {
			t.Errorf("no history shows that %s", name)
		}
	}
}

// database has two volumes, and a target.
type database struct {
	random   *rand.Rand
	planted  defect
	now      time.Time
	identity int
	keep     backup.Keep
	target   History
	// newest and lastVerified are the times of the whole backups that must stay, by identity.
	newest, lastVerified map[string]time.Time
	// isEmptied makes backups small. lastFull is then the time of the backup that must stay with the data, by identity.
	isEmptied, wasSavedFull bool
	lastFull                map[string]time.Time
}

func playHistory(seed uint64, planted defect) error {
	d := &database{
		random: rand.New(rand.NewPCG(seed, 0)), planted: planted, now: hour(0), keep: backup.Keep{Count: 2},
		newest: map[string]time.Time{}, lastVerified: map[string]time.Time{}, lastFull: map[string]time.Time{},
	}
	for step := range 30 {
		d.now = d.now.Add(time.Duration(1+d.random.IntN(120)) * time.Minute)
		if err := d.step(); err != nil {
			return fmt.Errorf("step %d: %w", step, err)
		}
	}
	return nil
}

func (d *database) step() error {
	switch d.random.IntN(11) {
	case 0:
		d.identity++
		d.wasSavedFull = false
	case 10:
		d.isEmptied = !d.isEmptied
	case 1:
		d.keep = []backup.Keep{{Count: 1}, {Count: 3}, {Age: time.Hour}, {Age: 5 * time.Hour}}[d.random.IntN(4)]
	case 2:
		d.target = append(d.target, incomplete(d.snapshot("pg")))
	case 3:
		d.verify()
	case 4, 5:
		return d.restore()
	default:
		return d.backUp()
	}
	return nil
}

func (d *database) snapshot(names ...string) volume.Point {
	p := volume.Point{Kind: volume.BackupPoint, Time: d.now, Node: "n" + strconv.Itoa(d.random.IntN(2)), Target: "nas"}
	size := int64(100 << 20)
	if d.isEmptied {
		size = 4096
	}
	for _, name := range names {
		p.Members = append(p.Members, volume.Member{Name: name, Identity: strconv.Itoa(d.identity), Size: size})
	}
	return p
}

// seen is the target as the planner gets it.
func (d *database) seen() (seen History) {
	for _, p := range d.target {
		seen = append(seen, with(p, d.planted))
	}
	return seen
}

func (d *database) verify() {
	for i, p := range slices.Backward(d.target) {
		if p.Missing == 0 {
			d.target[i] = verified(p)
			d.lastVerified[p.Members[0].Identity] = p.Time
			if p.Size() > smallData {
				delete(d.lastFull, p.Members[0].Identity)
			}
			return
		}
	}
}

func (d *database) backUp() error {
	d.target = append(d.target, d.snapshot("pg", "wal"))
	if d.isEmptied && d.wasSavedFull {
		d.lastFull[strconv.Itoa(d.identity)] = d.newest[strconv.Itoa(d.identity)]
	}
	d.wasSavedFull = !d.isEmptied
	d.newest[strconv.Itoa(d.identity)] = d.now

	plan := d.seen().PlanRetention(Keeping{Keep: map[string]backup.Keep{"pg": d.keep, "wal": d.keep}, LastRun: d.now, Now: d.now})
	for _, removed := range plan.Remove {
		d.target = slices.DeleteFunc(d.target, func(p volume.Point) bool { return p.Time.Equal(removed.Time) })
	}
	for what, times := range map[string]map[string]time.Time{"newest": d.newest, "last verified": d.lastVerified, "last full": d.lastFull} {
		for identity, at := range times {
			if !slices.ContainsFunc(d.target, func(p volume.Point) bool { return p.Time.Equal(at) }) {
				return fmt.Errorf("the %s backup of data %s was removed", what, identity)
			}
		}
	}
	return nil
}

func (d *database) restore() error {
	latest := d.now.Add(-time.Duration(d.random.IntN(300)) * time.Minute)
	request := Restore{
		Volumes:  [][]string{{"pg"}, {"wal"}, {"pg", "wal"}}[d.random.IntN(3)],
		Together: d.random.IntN(2) == 0,
		Chosen:   d.random.IntN(2) == 0,
		Allows:   func(p volume.Point) bool { return !p.Time.After(latest) },
	}
	moments := map[string]time.Time{"pg": d.now, "wal": d.now}
	for _, plan := range d.seen().PlanRestore(request) {
		if plan.Refusal != "" {
			continue
		}
		for _, name := range plan.Volumes {
			if !request.Together && !slices.Contains(request.Volumes, name) {
				return fmt.Errorf("%s was replaced, which nobody has named", name)
			}
			moments[name] = plan.Point.Time
		}
	}
	if !moments["pg"].Equal(moments["wal"]) {
		return fmt.Errorf("the volumes are of different moments: %v", moments)
	}
	return nil
}
