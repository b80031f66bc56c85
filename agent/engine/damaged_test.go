package engine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/record"
)

// TestDamagedRecord: whatever happens to a container's record, the engine starts, the process runs on and only a removal deletes.
func TestDamagedRecord(t *testing.T) {
	write := func(name, text string) func(string) error {
		return func(dir string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600) }
	}
	before := record.FileName + ".before"
	both := func(text string) func(string) error {
		return func(dir string) error {
			return errors.Join(write(record.FileName, text)(dir), write(before, text)(dir))
		}
	}
	for _, c := range []struct {
		name  string
		spoil func(dir string) error
		whole bool // nothing is lost
	}{
		{"newest version damaged", write(record.FileName, "\x00\x00"), true},
		{"newest version missing", func(dir string) error { return os.Remove(filepath.Join(dir, record.FileName)) }, true},
		{"both versions damaged", both("\x00\x00"), false},
		{"both versions cut", both(`{"ID":"x","Name":"web","Created":`), false},
		{"both versions missing", func(dir string) error {
			return errors.Join(os.Remove(filepath.Join(dir, record.FileName)), os.Remove(filepath.Join(dir, before)))
		}, false},
		{"directory missing", os.RemoveAll, false},
		{"of a newer version", write(record.FileName, `{"Format":2,"Name":"web"}`), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBench(t)
			runs := b.run("web", container.HostConfig{RestartPolicy: container.RestartPolicy{Name: "always"}})
			other := b.run("other", container.HostConfig{})
			dir := b.e.containers.Dir(runs)
			b.stop()
			if err := c.spoil(dir); err != nil {
				t.Fatal(err)
			}
			b.up()
			r := b.record(runs)
			if !r.State.Active() || r.State.Pid == 0 || (r.Damage == "") != c.whole {
				t.Errorf("state %+v, damage %q", r.State, r.Damage)
			}
			if o := b.record(other); !o.State.Active() || o.Damage != "" {
				t.Errorf("the other container: %+v", o.State)
			}
			if c.whole {
				return
			}
			if in, err := b.e.inspector.ContainerInspect(t.Context(), runs, true); err != nil || !strings.Contains(in.State.Error, record.FileName) {
				t.Errorf("inspect: %+v, %v", in.State, err)
			}
			list, err := b.e.inspector.ContainerList(t.Context(), dockerapi.ListOptions{})
			if err != nil || len(list) != 2 {
				t.Errorf("%d containers, %v", len(list), err)
			}
			info, err := b.e.Info(t.Context())
			if err != nil || len(info.Warnings) != 1 || !strings.Contains(info.Warnings[0], record.FileName) {
				t.Errorf("info: %v, %v", info.Warnings, err)
			}
			b.restart() // nothing of the loss is written, so that it is still known
			if r := b.record(runs); r.Damage == "" || !r.State.Active() {
				t.Errorf("after another start: %+v", r.State)
			}
			if err := b.e.ContainerRemove(t.Context(), runs, true, false); err != nil {
				t.Fatal(err)
			}
			if b.images.snapshots[runs] {
				t.Error("its files are left")
			}
			b.restart()
			if _, err := b.e.containers.Find(runs); err == nil {
				t.Error("it is back after its removal")
			}
		})
	}
}

// TestForeignDirectories: what is no container's directory stays, and does not keep the engine down.
func TestForeignDirectories(t *testing.T) {
	b := newBench(t)
	id := b.run("web", container.HostConfig{})
	b.stop()
	parent := filepath.Dir(b.e.containers.Dir(id))
	if err := os.CopyFS(filepath.Join(parent, "copy-of-web"), os.DirFS(b.e.containers.Dir(id))); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(parent, "notes.txt"), []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	rest := filepath.Join(parent, strings.Repeat("a", 64)) // of a creation that was cut short
	if err := os.Mkdir(rest, 0o700); err != nil {
		t.Fatal(err)
	}
	b.up()
	if all := b.e.containers.All(); len(all) != 1 {
		t.Errorf("%d containers", len(all))
	}
	for name, stays := range map[string]bool{"copy-of-web/" + record.FileName: true, "notes.txt": true, filepath.Base(rest): false} {
		if _, err := os.Stat(filepath.Join(parent, name)); errors.Is(err, fs.ErrNotExist) == stays {
			t.Errorf("%s: %v", name, err)
		}
	}
}
