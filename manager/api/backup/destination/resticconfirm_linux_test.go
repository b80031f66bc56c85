package destination

import (
	"context"
	"testing"
)

func TestUnconfirmedSnapshotHasNoNameAndGoesWithTheNext(t *testing.T) {
	r := newRepository(t)
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	_, err := r.SaveTreeIf(ctx, "first", ".", "testdata", "series", func() error {
		kill()
		return ctx.Err()
	})
	if left, _ := r.List(t.Context(), ""); err == nil || len(left) != 1 || left[0].Name == "first" {
		t.Fatalf("got %v and the snapshots %v, want an error and one without its name", err, left)
	}
	_, err = r.SaveTreeIf(t.Context(), "second", ".", "testdata", "series", func() error { return nil })
	must(t, err)
	if left, err := r.List(t.Context(), ""); len(left) != 1 || left[0].Name != "second" {
		t.Errorf("got %v, %v, want only the second", left, err)
	}
}
