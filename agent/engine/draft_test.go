package engine

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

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

// leaveDraft stops the engine, and leaves the container's record as a killed one of 02e4915 would have: the same JSON under another name.
func (b *bench) leaveDraft(id string) (dir string) {
	b.t.Helper()
	dir = b.e.containers.Dir(id)
	b.stop()
	if !isSynced(b.t, dir) {
		b.t.Fatal("the record is a draft")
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

// TestKilledWhileReplacingDraft: the record counts, not the draft beside it.
func TestKilledWhileReplacingDraft(t *testing.T) {
	b := newBench(t)
	id := b.run("one", container.HostConfig{AutoRemove: true})
	dir := b.leaveDraft(id)
	draft, err := os.ReadFile(filepath.Join(dir, record.DraftName))
	newer := bytes.Replace(draft, []byte(`"Name":"one"`), []byte(`"Name":"renamed"`), 1)
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, record.FileName), newer, 0o600)); err != nil {
		t.Fatal(err)
	}
	b.up()
	if r := b.record(id); r.Damage != "" || r.Name != "renamed" || r.State.Status != container.StateRunning || !isSynced(t, dir) {
		t.Errorf("the container is %+v", r)
	}
}

// TestDraftIsDeletedWithItsContainer: one that could not be replaced must not bring the container back.
func TestDraftIsDeletedWithItsContainer(t *testing.T) {
	b := newBench(t)
	id := b.create("one", container.HostConfig{AutoRemove: true})
	dir := b.leaveDraft(id)
	table, err := containers.Load(filepath.Dir(filepath.Dir(dir)), slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	err = table.ByID(id).DeleteRecord()
	if _, _, readErr := record.Read(dir); err != nil || !errors.Is(readErr, fs.ErrNotExist) {
		t.Errorf("delete: %v; read: %v", err, readErr)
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
