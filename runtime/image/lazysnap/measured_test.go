package lazysnap

import (
	"context"
	"testing"

	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/containerd/v2/pkg/namespaces"
)

func TestCommitRecordsUsage(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		plain := namespaces.WithNamespace(t.Context(), "test")
		commit := func(ctx context.Context, name string) snapshots.Usage {
			_, err := f.d.Prepare(plain, "new-"+name, "layer")
			f.ok(err)
			f.ok(f.d.Commit(ctx, name, "new-"+name))
			if info, err := f.d.Stat(plain, name); err != nil || info.Kind != snapshots.KindCommitted || info.Parent != "layer" {
				t.Errorf("%s: %+v, %v", name, info, err)
			}
			usage, err := f.d.Usage(plain, name)
			f.ok(err)
			return usage
		}
		told := snapshots.Usage{Size: 12345, Inodes: 67}
		if got := commit(WithUsage(plain, told), "told"); got != told {
			t.Errorf("usage %+v, want %+v", got, told)
		}
		if got := commit(plain, "walked"); got.Inodes != 1 {
			t.Errorf("usage of an empty snapshot: %+v, want one inode", got)
		}
	})
}
