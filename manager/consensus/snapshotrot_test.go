package consensus

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"skein/manager/api"
	"skein/manager/store"
)

// snapshotDamage changes one file of a snapshot.
type snapshotDamage struct {
	name string
	file string
	edit func(content []byte, meta *raft.SnapshotMeta) []byte
}

func replaceNumber(content []byte, field string, old, changed uint64) []byte {
	return bytes.Replace(content, fmt.Appendf(nil, `"%s":%d,`, field, old), fmt.Appendf(nil, `"%s":%d,`, field, changed), 1)
}

var snapshotDamages = []snapshotDamage{
	{name: "the metadata is cut short", file: "meta.json", edit: func(content []byte, _ *raft.SnapshotMeta) []byte {
		return content[:len(content)/2]
	}},
	{name: "the index is too high", file: "meta.json", edit: func(content []byte, meta *raft.SnapshotMeta) []byte {
		return replaceNumber(content, "Index", meta.Index, meta.Index+2)
	}},
	{name: "the index is too low", file: "meta.json", edit: func(content []byte, meta *raft.SnapshotMeta) []byte {
		return replaceNumber(content, "Index", meta.Index, meta.Index-4)
	}},
	{name: "the term is wrong", file: "meta.json", edit: func(content []byte, meta *raft.SnapshotMeta) []byte {
		return replaceNumber(content, "Term", meta.Term, meta.Term+4)
	}},
	{name: "the state is cut short", file: "state.bin", edit: func(content []byte, _ *raft.SnapshotMeta) []byte {
		return content[:len(content)/2]
	}},
}

// stoppedWithDamage returns a closed manager that has two snapshots and entries after them. The newer snapshot is damaged.
func (h *hub) stoppedWithDamage(t *testing.T, damage snapshotDamage, trailingLogs uint64) *manager {
	t.Helper()
	m := h.bootstrapped(t, "m1", func(c *Config) { c.TrailingLogs = trailingLogs })

	for i := range 25 {
		if _, _, err := m.store.Batch(within(t), []*api.Txn{node(fmt.Sprint("n", i))}); err != nil {
			t.Fatal(err)
		}
		if i%10 != 9 {
			continue
		}
		if err := m.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
	}

	list, err := m.snaps.List()
	if err != nil || len(list) != 2 {
		t.Fatalf("got %d snapshots, want 2: %v", len(list), err)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}

	path := filepath.Join(m.dir, "snapshots", list[0].ID, damage.file)
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	damaged := damage.edit(content, list[0])
	if bytes.Equal(damaged, content) {
		t.Fatalf("%s is unchanged: this test proves nothing", path)
	}
	if err := os.WriteFile(path, damaged, 0o600); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestDamagedSnapshotFallsBackToTheOlderOne(t *testing.T) {
	for _, damage := range snapshotDamages {
		t.Run(damage.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, h *hub) {
				before := h.stoppedWithDamage(t, damage, 100)

				recovered := store.New(nil)
				if _, err := (AtRest{Dir: before.dir}).Load(recovered); err != nil {
					t.Fatal(err)
				}
				if recovered.Hash() != before.store.Hash() {
					t.Error("a recovery reads another state than the manager had")
				}

				again := h.open(t, "m1", before.dir)
				same(t, []*manager{before, again})
			})
		})
	}
}

func TestDamagedSnapshotIsRefusedIfTheLogNeedsIt(t *testing.T) {
	for _, damage := range snapshotDamages {
		t.Run(damage.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, h *hub) {
				before := h.stoppedWithDamage(t, damage, 1)

				again, err := Open(Config{
					NodeID: "m1", Dir: before.dir, Stream: h.listen("m1"), Advertise: "m1", Store: store.New(nil),
					Timing: quick, Reserve: -1, Logger: slog.New(slog.DiscardHandler), Fatal: func(_ int, err error) { t.Error(err) },
				})
				if err == nil {
					_ = again.Close()
					t.Fatal("the manager has started")
				}

				if folder := filepath.Join(before.dir, "snapshots"); !strings.Contains(err.Error(), folder) {
					t.Errorf("the error does not name %s: %v", folder, err)
				}
			})
		})
	}
}
