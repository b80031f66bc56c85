package volumesync

import (
	"log/slog"
	"slices"
	"testing"

	"skein/manager/api/volumepb"
)

// journalingDisk notes what is done to it. It cannot stamp the spare "broken".
type journalingDisk struct {
	Disk
	broken string
	steps  []string
}

func (d *journalingDisk) Stamp(s *volumepb.Stamp) error {
	if s.Name == d.broken {
		return errDisk
	}
	d.steps = append(d.steps, "stamp "+s.Name+" "+s.Id)
	return nil
}

func (d *journalingDisk) Switch(order *volumepb.Switch) (string, error) {
	d.steps = append(d.steps, "switch "+order.Stamp.Name)
	return order.Aside, nil
}

func TestSparesAreStampedBeforeTheFirstRename(t *testing.T) {
	const (
		first    = "20260101-000001"
		second   = "20260101-000002"
		pgSpare  = "pg.restored-" + first
		walSpare = "wal.restored-" + first
	)
	order := func(name, spare, decided string, tooEarly bool) *volumepb.Switch {
		stamp := &volumepb.Stamp{Name: name, Id: name + "-id", Generation: 2}
		return &volumepb.Switch{Stamp: stamp, Spare: spare, Aside: name + ".before-" + decided, TooEarly: tooEarly}
	}
	stampPG := "stamp " + pgSpare + " pg-id"
	stampWAL := "stamp " + walSpare + " wal-id"

	for _, test := range []struct {
		name     string
		orders   []*volumepb.Switch
		broken   string
		want     []string
		problems int
	}{{
		name:   "two volumes of one command",
		orders: []*volumepb.Switch{order("pg", pgSpare, first, false), order("wal", walSpare, first, false)},
		want:   []string{stampPG, stampWAL, "switch pg", "switch wal"},
	}, {
		name:   "the second has to wait",
		orders: []*volumepb.Switch{order("pg", pgSpare, first, false), order("wal", walSpare, first, true)},
		want:   []string{stampPG, stampWAL, "switch pg"},
	}, {
		name:   "both have to wait",
		orders: []*volumepb.Switch{order("pg", pgSpare, first, true), order("wal", walSpare, first, true)},
	}, {
		name:   "another command has to wait",
		orders: []*volumepb.Switch{order("pg", pgSpare, first, false), order("wal", walSpare, second, true)},
		want:   []string{stampPG, "switch pg"},
	}, {
		name:     "the second cannot be stamped",
		orders:   []*volumepb.Switch{order("pg", pgSpare, first, false), order("wal", walSpare, first, false)},
		broken:   walSpare,
		want:     []string{stampPG},
		problems: 2,
	}, {
		name:   "a volume in its own right",
		orders: []*volumepb.Switch{order("pg", "staging_pg", first, false)},
		want:   []string{"switch pg"},
	}} {
		t.Run(test.name, func(t *testing.T) {
			disk := &journalingDisk{broken: test.broken}
			syncer := New(disk, nil, slog.New(slog.DiscardHandler))

			syncer.carryOut(test.orders)
			if !slices.Equal(disk.steps, test.want) || len(syncer.switchProblems) != test.problems {
				t.Errorf("got %q with the problems %v, want %q with %d", disk.steps, syncer.switchProblems, test.want, test.problems)
			}
		})
	}
}
