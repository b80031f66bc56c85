package oom

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
)

func TestNextExtraScore(t *testing.T) {
	tests := []struct {
		name            string
		current         int
		database, total int64
		want            int
	}{
		{"no database", 800, 0, 1000, 300},
		{"a small database", 800, 150, 1000, 300},
		{"a quarter of the node", 800, 250, 1000, 350},
		{"two thirds of the node", 300, 667, 1000, 750},
		{"nearly the whole node", 300, 900, 1000, 800},
		{"a large node", 300, 512 << 30, 1 << 40, 600},
		{"it grows a little", 400, 349, 1000, 400},
		{"it shrinks a little", 400, 276, 1000, 400},
		{"it is rounded down", 300, 299, 1000, 350},
		{"it grows by a step", 400, 350, 1000, 450},
		{"the node's size is unknown", 300, 250, 0, 800},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := nextExtraScore(test.current, test.database, test.total); got != test.want {
				t.Errorf("got %d, want %d", got, test.want)
			}
		})
	}
}

func TestExtraReplicasOutweighTheDatabase(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	score := maxExtraScore

	for range 10_000 {
		database := random.IntN(700)
		score = nextExtraScore(score, int64(database), 1000)
		if score <= database+scoreMargin-scoreStep || !mayBeGiven(score) {
			t.Fatalf("the score is %d beside a database of %d thousandths", score, database)
		}
	}
}

func TestWhatCountsAsDatabase(t *testing.T) {
	volume := container.MountPoint{Type: mount.TypeVolume, RW: true}
	tmpfs := container.MountPoint{Type: mount.TypeTmpfs, RW: true}
	tests := []struct {
		name         string
		statefulness api.Statefulness
		mount        container.MountPoint
		want         bool
	}{
		{name: "a volume", mount: volume, want: true},
		{name: "a folder", mount: container.MountPoint{Type: mount.TypeBind, RW: true}, want: true},
		{name: "a read-only volume", mount: container.MountPoint{Type: mount.TypeVolume}},
		{name: "a tmpfs", mount: tmpfs},
		{name: "one of several replicas", statefulness: api.Statefulness_STATEFUL_NEVER, mount: volume},
		{name: "a member", statefulness: api.Statefulness_STATEFUL_ALWAYS, mount: tmpfs, want: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := isDatabase(test.statefulness, []container.MountPoint{test.mount}); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

func TestPauseBetweenMeasurements(t *testing.T) {
	tests := []struct {
		name       string
		containers int
		hasStalled bool
		want       time.Duration
	}{
		{"a calm node", 1, false, 10 * time.Second},
		{"memory gets scarce", 1, true, time.Second},
		{"many containers", 250, false, time.Minute},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			m := measurement{at: time.Now(), containers: test.containers}
			due := m.at.Add(test.want)
			if m.isStale(due.Add(-time.Second), test.hasStalled) || !m.isStale(due, test.hasStalled) {
				t.Errorf("the pause is not %v", test.want)
			}
		})
	}
}
