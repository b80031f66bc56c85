package supervisor

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"skein/runtime"
)

func TestExitIsToldBeforeAFullDiskTakesIt(t *testing.T) {
	e := &env{t: t, ctx: t.Context(), dir: t.TempDir()}
	e.must(unix.Mount("small", e.dir, "tmpfs", 0, "size=64k"))
	t.Cleanup(func() { e.must(unix.Unmount(e.dir, unix.MNT_DETACH)) })
	j, _ := openTestJournal(t, filepath.Join(e.dir, "journal"))
	fill := filepath.Join(e.dir, "fill")
	if err := os.WriteFile(fill, make([]byte, 1<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("fill the disk: %v", err)
	}
	// Health checks must not push the exit of a container out of the memory.
	j.append(runtime.Event{ContainerID: "box"})
	for range maxUnsaved + 10 {
		j.append(runtime.Event{ExecID: "probe"})
	}
	var told []runtime.Event
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_ = j.follow(ctx, 0, func(ev runtime.Event) error {
		told = append(told, ev)
		return nil
	})
	if len(told) != maxUnsaved || told[0].ContainerID != "box" {
		t.Fatalf("%d exits were told, want %d with the container's first", len(told), maxUnsaved)
	}

	e.must(unix.Mount("", e.dir, "", unix.MS_REMOUNT, "size=8m"))
	e.until(func() bool {
		saved, _ := readEvents(j.path, 0)
		return len(saved) == len(told) && saved[0] == told[0]
	})
}
