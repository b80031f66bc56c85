package engine

import (
	"bytes"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
	"skein/manager/api/endpoint"
)

func inState(status container.ContainerState) func(record.Container) bool {
	return func(r record.Container) bool { return r.State.Status == status }
}

// The bench's supervisor is one that is too old to end a hold.
func TestAHoldEndsWithTheDaemon(t *testing.T) {
	b := newBench(t)
	held, paused := b.run("held", container.HostConfig{}), b.run("paused", container.HostConfig{})
	for _, id := range []string{held, paused} {
		if _, err := b.e.ContainerHold(t.Context(), id); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.e.ContainerUnpause(t.Context(), paused); err != nil {
		t.Fatal(err)
	}
	if err := b.e.ContainerPause(t.Context(), paused); err != nil {
		t.Fatal(err)
	}
	b.stop()
	b.up()
	b.until(held, "the held one runs", inState(container.StateRunning))
	b.until(paused, "the other stays paused", inState(container.StatePaused))
}

func TestABackupFailsUnlessItsPauseLasts(t *testing.T) {
	hc := container.HostConfig{Binds: []string{"data:/data"}}
	for want, c := range map[string]struct {
		limit     time.Duration
		meanwhile func(b *bench, id string)
	}{
		"--pause-limit": {50 * time.Millisecond, func(b *bench, id string) {
			b.until(id, "it runs although the backup is stuck", inState(container.StateRunning))
		}},
		"was unpaused":  {time.Hour, func(b *bench, id string) { _ = b.e.ContainerUnpause(t.Context(), id) }},
		"ran meanwhile": {time.Hour, func(b *bench, _ string) { b.run("other", hc) }},
	} {
		b := newBench(t)
		id := b.run("db", hc)
		noise := make([]byte, 4<<20) // more than the compressor holds back
		_, _ = rand.Read(noise)
		if err := os.WriteFile(filepath.Join(b.e.volumes.Path("data"), "noise"), noise, 0o600); err != nil {
			t.Fatal(err)
		}
		r, w := io.Pipe()
		var saved error
		var saving sync.WaitGroup
		saving.Go(func() {
			saved = b.e.Volumes.SavePaused(t.Context(), "data", c.limit, w)
			w.Close()
		})
		var archive bytes.Buffer
		_, _ = io.CopyN(&archive, r, 1) // a limit may be over before the first byte
		c.meanwhile(b, id)
		_, _ = io.Copy(&archive, r)
		saving.Wait()
		if saved == nil || !strings.Contains(saved.Error(), want) || b.record(id).State.Status != container.StateRunning {
			t.Errorf("got %v and a container that is %s, want %q", saved, b.record(id).State.Status, want)
		}
		if _, err := b.e.Volumes.RestoreVolume(t.Context(), "copy", endpoint.RestoreOptions{}, &archive); err == nil {
			t.Errorf("%s: what was written passes for a backup", want)
		}
	}
}
