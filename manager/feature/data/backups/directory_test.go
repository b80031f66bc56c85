package backups

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/containerd/errdefs"

	"skein/manager/feature"
	"skein/manager/store"
)

func TestDirectoryOfRemovedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &directory{b: newWorld(t).Backups, path: "/mnt/backups", nodes: []string{"gone"}}
		_, listErr := d.List(t.Context(), "")
		_, openErr := d.Open(t.Context(), "file")
		for _, err := range []error{listErr, openErr} {
			if !errdefs.IsFailedPrecondition(err) || errdefs.IsUnavailable(err) || !strings.Contains(err.Error(), "--node") {
				t.Errorf("got %v, want an error that is not retried and names the fix", err)
			}
		}
	})
}

func TestStatusNamesARemovedNodeOfTheTarget(t *testing.T) {
	for nodes, wantProblem := range map[string]bool{"n": false, "gone n": true, "gone": true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.play("lead keep=1 10m stop")
			_, err := w.Store.Update(t.Context(), func(tx store.WriteTx) error {
				nas := targets.Get(tx, "nas").Value
				nas.Nodes = strings.Fields(nodes)
				tx.Add(targets.Put("nas", nas))
				return nil
			})
			w.must(err)
			statuses, err := w.status(t.Context(), feature.Request{})
			w.must(err)
			if got := statuses[0]; got.Last.IsZero() || (got.Problem != "") != wantProblem {
				t.Errorf("target on %q: last backup %v, problem %q; want a problem: %v", nodes, got.Last, got.Problem, wantProblem)
			}
		})
	}
}
