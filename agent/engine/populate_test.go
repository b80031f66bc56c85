package engine

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
	"skein/manager/api/endpoint"
	"skein/runtime"
)

// fill gives the image a file at /data.
func (f *fakeImages) fill(t *testing.T) {
	t.Helper()
	if err := os.Mkdir(filepath.Join(f.layer, "data"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(f.layer, "data/seed"), []byte("of the image"), 0o644); err != nil {
		t.Fatal(err)
	}
}

func (b *bench) filled(volume string) bool {
	_, err := os.Stat(filepath.Join(b.e.volumes.Path(volume), "seed"))
	return err == nil
}

// TestPopulateTogether starts two replicas with the same new volume at once: it is filled before either runs.
func TestPopulateTogether(t *testing.T) {
	b := newBench(t)
	b.images.fill(t)
	var both sync.WaitGroup
	both.Add(2)
	b.net.added = func() { both.Done(); both.Wait() } // both starts have begun, neither has looked at the volume
	b.sup.started = func(id string) {
		if !b.filled("new") {
			t.Errorf("container %s runs with an empty volume", id[:12])
		}
	}
	var starts sync.WaitGroup
	for _, name := range []string{"web1", "web2"} {
		id := b.create(name, container.HostConfig{Binds: []string{"new:/data"}})
		starts.Go(func() {
			if err := b.e.ContainerStart(t.Context(), id); err != nil {
				t.Error(err)
			}
		})
	}
	starts.Wait()
}

// TestPopulateLarge: while a volume is being filled, other containers are created and start.
func TestPopulateLarge(t *testing.T) {
	b := newBench(t)
	b.images.fill(t)
	backup, feed := io.Pipe()
	restored := make(chan error, 1)
	go func() {
		defer backup.Close()
		_, err := b.e.Volumes.RestoreVolume(t.Context(), "large", endpoint.RestoreOptions{}, backup)
		restored <- err
	}()
	if _, err := feed.Write([]byte{0}); err != nil { // once this is read, the restore holds the volume and waits for more
		t.Fatal(err, <-restored)
	}
	id := b.create("slow", container.HostConfig{Binds: []string{"large:/data", "other:/data2"}})
	started := make(chan error)
	go func() { started <- b.e.ContainerStart(t.Context(), id) }()
	b.run("quick", container.HostConfig{Binds: []string{"small:/data"}})
	select {
	case err := <-started:
		t.Errorf("started while its volume is being filled: %v", err)
	default:
	}
	feed.CloseWithError(io.ErrClosedPipe)
	<-restored
	if err := <-started; err != nil {
		t.Error(err)
	}
}

// TestPopulateMounted: a volume is filled while a container has it, or is about to. Its directory stays, and until that one's end its mode too.
func TestPopulateMounted(t *testing.T) {
	for _, test := range []struct {
		name                  string
		isStarting, hasExited bool
		mode                  os.FileMode
	}{
		{name: "the holder starts", isStarting: true, mode: 0o777},
		{name: "the holder runs", mode: 0o777},
		{name: "the holder has ended", hasExited: true, mode: 0o755},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBench(t)
			b.images.fill(t)
			other := b.create("other", container.HostConfig{Binds: []string{"shared:/data"}})
			dir := b.e.volumes.Path("shared")
			before, err := os.Stat(dir)
			if err := errors.Join(err, os.Chmod(dir, 0o777)); err != nil {
				t.Fatal(err)
			}
			startOther := func(string) {
				b.sup.started = nil
				if err := b.e.ContainerStart(t.Context(), other); err != nil {
					t.Error(err)
				}
			}

			if test.isStarting {
				b.sup.started = startOther // the holder's process runs, its record does not say so yet
			}
			holder := b.run("holder", container.HostConfig{Binds: []string{"shared:/elsewhere"}}) // where the image has nothing
			if test.hasExited {
				b.sup.set("delete", os.ErrPermission) // it cannot be cleaned up yet
				b.sup.exit(holder, runtime.Exit{})
				b.until(holder, "ended", func(r record.Container) bool { return !r.State.Active() })
			}
			if !test.isStarting {
				startOther(holder)
			}

			if !b.filled("shared") {
				t.Error("the volume stays empty")
			}
			if after, err := os.Stat(dir); err != nil || !os.SameFile(before, after) || after.Mode().Perm() != test.mode {
				t.Errorf("the root is %v, %v, want the same directory with mode %v", after, err, test.mode)
			}
		})
	}
}

// TestPopulateAfterCrash: a daemon that dies while it fills a volume leaves it to the next start, of whichever container.
func TestPopulateAfterCrash(t *testing.T) {
	b := newBench(t)
	b.images.fill(t)
	first := b.create("first", container.HostConfig{Binds: []string{"new:/data"}})
	c, err := b.e.containers.Find(first)
	if err == nil {
		err = c.Update(func(r *record.Container) { r.State.Clean = false })
	}
	half := filepath.Join(filepath.Dir(b.e.volumes.Path("new")), "_new")
	if err == nil {
		err = os.Mkdir(half, 0o700)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(half, "se"), nil, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	b.restart()
	b.run("second", container.HostConfig{Binds: []string{"new:/data"}})
	if !b.filled("new") {
		t.Error("the volume stays empty")
	}
}
