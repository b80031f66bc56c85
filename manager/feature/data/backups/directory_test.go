package backups

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/containerd/errdefs"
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
