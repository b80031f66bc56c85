package backups

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/backup/destination"
	"skein/manager/store"
)

const day = 24 * time.Hour

// stateSaver has just saved the state of the cluster "c" in the target "nas".
func (w *world) stateSaver(keep backup.Keep) *saver {
	var nas target
	w.Store.View(func(tx store.ReadTx) { nas = targets.Get(tx, "nas").Value })

	return &saver{Backups: w.Backups, openTarget: w.open(&nas), cluster: "c", job: &job{Policy: backup.Policy{To: "nas", Keep: keep}}}
}

// addState puts a backup of a cluster's state into the target, and returns its file.
func (w *world) addState(cluster string, age time.Duration) string {
	file := backup.Name{Kind: backup.Cluster, Cluster: cluster, Time: time.Now().Add(-age)}.File()
	w.node.files[file] = []byte("state")
	return file
}

// The target has a state from yesterday, and one from three days ago.
func TestWhichStatesExpire(t *testing.T) {
	tests := []struct {
		name         string
		keep         backup.Keep
		olderCluster string
		olderExpires bool
	}{
		{"beyond the count", backup.Keep{Count: 1}, "c", true},
		{"within the count", backup.Keep{Count: 2}, "c", false},
		{"beyond the age", backup.Keep{Age: 2 * day}, "c", true},
		{"within the age", backup.Keep{Age: 4 * day}, "c", false},
		{"the newest stays at any age", backup.Keep{Age: time.Hour}, "c", true},
		{"of another cluster", backup.Keep{Count: 1}, "other", false},
		{"of an unknown cluster", backup.Keep{Count: 1}, "", false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t)
			w.addState("c", day)
			older := w.addState(test.olderCluster, 3*day)

			got, err := w.stateSaver(test.keep).expiredStates(t.Context())
			w.must(err)

			var want []string
			if test.olderExpires {
				want = []string{older}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%q expire, want %q", got, want)
			}
		})
	}
}

func TestAnImageStaysWhileAStateMayNeedIt(t *testing.T) {
	const oldestState = 3 * day
	tests := []struct {
		name      string
		unusedFor time.Duration
		expires   bool
	}{
		{"needed after the oldest state", oldestState - time.Hour, false},
		{"noted by the run that saved it", oldestState + time.Hour, false},
		{"needed only before that run", oldestState + runLimit + time.Hour, true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t)
			w.addState("c", 0)
			w.addState("c", oldestState)
			s := w.stateSaver(backup.Keep{Count: 2})
			lastNeeded := map[string]time.Time{strings.Repeat("a", 64): time.Now().Add(-test.unusedFor)}
			w.commit(states.Put(s.job.keys()[0], state{Images: lastNeeded}))

			got, err := s.expiredStates(t.Context())
			w.must(err)

			if (len(got) > 0) != test.expires {
				t.Errorf("%q expire, want the image to expire: %v", got, test.expires)
			}
		})
	}
}

func TestWhenARepositoryIsPruned(t *testing.T) {
	tests := []struct {
		name       string
		keep       int // of two backups
		sincePrune time.Duration
		restoring  string // from this target
		want       bool
	}{
		{name: "a backup has expired", keep: 1, sincePrune: pruneEvery, want: true},
		{name: "none has expired", keep: 2, sincePrune: pruneEvery},
		{name: "soon after a prune", keep: 1, sincePrune: pruneEvery / 2},
		{name: "during a restore", keep: 1, sincePrune: pruneEvery, restoring: "nas"},
		{name: "during a restore from elsewhere", keep: 1, sincePrune: pruneEvery, restoring: "other", want: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t)
			w.addState("c", 0)
			w.addState("c", day)
			w.pruned["nas"] = time.Now().Add(-test.sincePrune)
			w.restores[test.restoring]++

			// This restic only notes a prune. The list of backups still comes from the world's target.
			const script = "#!/bin/sh\ncase $* in *prune) : >\"$RESTIC_REPOSITORY/pruned\" ;; *) echo '[]' ;; esac\n"
			dir := t.TempDir()
			w.must(os.WriteFile(filepath.Join(dir, "restic"), []byte(script), 0o700))
			t.Setenv("PATH", dir)
			s := w.stateSaver(backup.Keep{Count: test.keep})
			s.restic = &destination.Restic{Repository: dir}

			_, err := s.expire(t.Context(), time.Now())
			w.must(err)

			_, err = os.Stat(filepath.Join(dir, "pruned"))
			if got := err == nil; got != test.want {
				t.Errorf("pruned: %v, want %v", got, test.want)
			}
		})
	}
}
