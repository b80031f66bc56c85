package binds

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// mountGap gathers the mounts of a node that starts many containers.
const mountGap = time.Second

// WatchMounts looks at the binds whenever a file system has been mounted, and then calls changed. So a disk that is mounted while a task runs
// is noted before the next power cut. It returns nil when ctx ends.
func (t *Table) WatchMounts(ctx context.Context, changed func()) error {
	// Go's poller would consume the events of an os.File.
	table, err := unix.Open("/proc/self/mountinfo", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open the table of mounts: %w", err)
	}
	defer unix.Close(table)
	ended, end, err := os.Pipe()
	if err != nil {
		return err
	}
	defer ended.Close()
	context.AfterFunc(ctx, func() { end.Close() })
	events := []unix.PollFd{{Fd: int32(table), Events: unix.POLLPRI}, {Fd: int32(ended.Fd()), Events: unix.POLLIN}}
	var known mountSet
	for ctx.Err() == nil {
		// A look after an unmount would bring back an automount that has just expired.
		if !t.isEmpty() && known.refresh() {
			t.lookAtAll()
			changed()
		}
		gap := time.After(mountGap)
		if _, err := unix.Poll(events, -1); err != nil && !errors.Is(err, unix.EINTR) {
			return fmt.Errorf("watch the table of mounts: %w", err)
		}
		select {
		case <-gap:
		case <-ctx.Done():
		}
	}
	return nil
}

func (t *Table) isEmpty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.paths)+len(t.shares)+len(t.hung) == 0
}

func (t *Table) lookAtAll() {
	t.mu.Lock()
	clear(t.hung) // A share may have been mounted anew, while calls to the former mount hang for ever.
	t.mu.Unlock()
	for _, path := range t.Paths() {
		_, _ = t.Look(path) // The report that follows logs errors.
	}
}

// mountSet has the node's mounts, without the networks and root file systems of containers.
type mountSet map[mountinfo.Info]bool

// refresh reads the mounts again, and reports whether there may be a new one.
func (known *mountSet) refresh() (hasGrown bool) {
	mounts, err := mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) {
		return m.FSType == "nsfs" || m.FSType == "overlay", false
	})
	current := mountSet{}
	for _, m := range mounts {
		current[*m] = true
		hasGrown = hasGrown || !(*known)[*m]
	}
	*known = current
	return hasGrown || err != nil
}
