package volumeservice

import (
	"bytes"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"skein/agent/engine/containers"
	"skein/agent/volumes"
	"skein/manager/api/endpoint"
	"skein/runtime/reason"
)

func TestNoArchiveTakesTheReserve(t *testing.T) {
	store, err := volumes.New(t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := store.Create(volumes.Volume{Name: "old"}); err != nil {
		t.Fatal(err)
	}
	files := func() []string {
		found, _ := filepath.Glob(filepath.Join(store.Dir(), "*", "*")) // The pattern is valid.
		return found
	}
	before := files()
	vs := New(Config{Store: store, Containers: &containers.Table{}, Reserve: math.MaxInt64 / 2})
	content := archive(t, "tar cz data")
	for _, test := range []struct {
		name    string
		replace bool
	}{{"new", false}, {"old", false}, {"old", true}} {
		_, err := vs.RestoreVolume(t.Context(), test.name, endpoint.RestoreOptions{Replace: test.replace}, bytes.NewReader(content))
		if !reason.Is(err, reason.DiskFull) || !strings.Contains(err.Error(), "--node") {
			t.Errorf("restore %+v: got %v, want a full disk and the way out", test, err)
		}
	}
	if err := vs.ReceiveVolume(t.Context(), "moved", nil, bytes.NewReader(content)); !reason.Is(err, reason.DiskFull) {
		t.Errorf("move: got %v, want a full disk", err)
	}
	if after := files(); !slices.Equal(after, before) {
		t.Errorf("the store has %q, and had %q", after, before)
	}
}

func TestGuardCountsWhatTheDiskGets(t *testing.T) {
	for command, atLeast := range map[string]int{
		"yes | head -c 1000000 >data/big; tar cz data": 1000000,
		"(cd data; mkdir $(seq 100)); tar cz data":     100 * diskBlock,
	} {
		var counted bytes.Buffer
		err := extract(t.Context(), t.TempDir(), bytes.NewReader(archive(t, command)), &counted)
		if err != nil || counted.Len() < atLeast {
			t.Errorf("%s: counted %d bytes, %v: want at least %d", command, counted.Len(), err, atLeast)
		}
	}
}
