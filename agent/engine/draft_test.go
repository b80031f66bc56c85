package engine

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
)

func isSynced(t *testing.T, dir string) bool {
	t.Helper()
	_, err := os.Stat(filepath.Join(dir, record.FileName))
	if synced := err == nil; synced == record.HasDraft(dir) {
		t.Fatalf("want a record or a draft, found both: %v", synced)
	}
	return err == nil
}

func TestRecordsThatBeginAsDrafts(t *testing.T) {
	rm := &container.HostConfig{AutoRemove: true}
	for name, tc := range map[string]struct {
		rec   record.Container
		draft bool
	}{
		"--rm":                    {record.Container{HostConfig: rm}, true},
		"plain":                   {record.Container{HostConfig: &container.HostConfig{}}, false},
		"--rm with a volume":      {record.Container{HostConfig: rm, Volumes: []record.Volume{{Name: "v"}}}, false},
		"--rm on cluster network": {record.Container{HostConfig: rm, Attached: true}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				state, r := t.TempDir(), tc.rec
				r.ID, r.Config = record.NewID(), &container.Config{}
				dir := filepath.Join(state, "containers", r.ID)
				made := os.MkdirAll(dir, 0o700)
				table, err := containers.Load(state, slog.Default())
				if err := errors.Join(made, err); err != nil {
					t.Fatal(err)
				}
				c, _ := table.Add(r)
				for pid := range 3 {
					err := c.Update(func(r *record.Container) { r.State.Pid = pid })
					if got, _, readErr := record.Read(dir); errors.Join(err, readErr) != nil || got.State.Pid != pid || isSynced(t, dir) == tc.draft {
						t.Fatalf("write %d: %v; read %+v, %v; draft: %v", pid, err, got.State, readErr, record.HasDraft(dir))
					}
				}
				time.Sleep(4 * time.Second)
				if !isSynced(t, dir) {
					t.Error("it stays a draft")
				}
				err = c.DeleteRecord()
				if _, _, readErr := record.Read(dir); err != nil || !errors.Is(readErr, fs.ErrNotExist) {
					t.Errorf("delete: %v; read: %v", err, readErr)
				}
			})
		})
	}
}

// leaveDraft stops the engine, and leaves the container's record as a killed one would have.
func (b *bench) leaveDraft(id string) (dir string) {
	b.t.Helper()
	dir = b.e.containers.Dir(id)
	b.stop()
	if !isSynced(b.t, dir) {
		b.t.Fatal("an engine that stops leaves a draft, which older versions do not read")
	}
	file := filepath.Join(dir, record.FileName)
	if err := errors.Join(os.Rename(file, filepath.Join(dir, record.DraftName)), os.Remove(file+".before")); err != nil {
		b.t.Fatal(err)
	}
	return dir
}

func TestDraftIsAdopted(t *testing.T) {
	for _, start := range []func(*bench, string, container.HostConfig) string{(*bench).create, (*bench).run} {
		b := newBench(t)
		id := start(b, "one", container.HostConfig{AutoRemove: true})
		before, dir := b.record(id), b.leaveDraft(id)
		b.up()
		if r := b.record(id); r.Damage != "" || r.Name != "one" || r.State.Status != before.State.Status || !isSynced(t, dir) {
			t.Errorf("was %s, is %+v", before.State.Status, r)
		}
	}
}

func TestDraftTornByPowerLoss(t *testing.T) {
	b := newBench(t)
	id := b.run("one", container.HostConfig{AutoRemove: true})
	dir := b.leaveDraft(id)
	if err := os.Truncate(filepath.Join(dir, record.DraftName), 0); err != nil {
		t.Fatal(err)
	}
	b.sup = newFakeSupervisor()
	b.up()
	snapshots, _ := b.images.Snapshots(t.Context())
	if _, err := os.Stat(dir); len(b.e.containers.All())+len(snapshots) > 0 || err == nil {
		t.Errorf("left are %d containers, snapshots %v, directory: %v", len(b.e.containers.All()), snapshots, err)
	}
}
