package containers

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"skein/agent/engine/health"
	"skein/agent/engine/record"
	"skein/agent/statefile"
	"skein/runtime/atomicfile"
	"skein/runtime/diskfault"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// Entry is a container in memory.
type Entry struct {
	// Op serialises start, stop, removal and other operations, and may be held over I/O.
	Op sync.Mutex

	table *Table

	mu       sync.Mutex // guards the rest; never held across I/O other than the record's file
	rec      record.Container
	saved    [sha256.Size]byte // of the record's file as written last
	refused  bool              // the last write has failed, so the file may have a mark of record.MarkStopped
	changed  chan struct{}     // closed and replaced at each change of state
	exits    int               // ends of runs seen since the daemon started
	lastEnd  record.State      // how the last of them ended
	failures int               // starts that did not become a run
	gone     bool              // its record is deleted and not written again
	removed  bool              // and everything of it is gone
	health   *health.Monitor   // probes of the current run, nil without
	mounting bool              // a start is past the filling of its volumes, and its run is not recorded yet
	early    bool              // an exit was reported while the record said that nothing runs
}

// Record returns a copy of the record; maps and pointers in it are not changed after creation except through update.
func (c *Entry) Record() record.Container {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rec
}

// Watch returns the record and a channel that is closed at its next change.
func (c *Entry) Watch() (r record.Container, exits int, removed bool, changed <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rec, c.exits, c.removed, c.changed
}

// LastExit is the state after the last exit that this daemon saw.
func (c *Entry) LastExit() record.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastEnd
}

// Attempts counts starts that have come to an end, one way or the other.
func (c *Entry) Attempts() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.exits + c.failures
}

// Acquire locks c.Op. It fails with "not found" if the container was removed meanwhile.
func (c *Entry) Acquire() error {
	c.Op.Lock()
	if r, _, removed, _ := c.Watch(); removed {
		c.Op.Unlock()
		return errkind.NotFound("No such container: %s", r.ID)
	}
	return nil
}

// Update changes the record, writes it if that changed anything, and wakes the watchers. The change stays in memory if the write fails: it
// describes what has happened.
func (c *Entry) Update(f func(*record.Container)) error { return c.update(f, nil, true) }

// Note is Update for a change that the next daemon finds out by itself. It reaches the disk with the next Update.
func (c *Entry) Note(f func(*record.Container)) { _ = c.update(f, nil, false) }

// Commit is Update for a change that is taken back if the write fails. Nobody sees the record between f and undo.
func (c *Entry) Commit(f, undo func(*record.Container)) error { return c.update(f, undo, true) }

func (c *Entry) update(f, undo func(*record.Container), write bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.gone {
		return nil
	}
	f(&c.rec)
	var err error
	if write && c.rec.Damage == "" {
		err = c.save()
	}
	if err != nil && undo != nil {
		undo(&c.rec)
	}
	close(c.changed)
	c.changed = make(chan struct{})
	if err != nil {
		return c.table.diskError("write the record of container "+c.rec.Name, err)
	}
	return nil
}

// save writes the record if it differs from the file. Only the first write is synced: after a power loss an older version is good enough,
// since it is compared with the processes. The caller holds c.mu.
func (c *Entry) save() error {
	b, err := c.rec.Marshal()
	sum := sha256.Sum256(b)
	if err != nil || sum == c.saved && !c.refused {
		return err
	}
	dir := c.table.Dir(c.rec.ID)
	path := filepath.Join(dir, record.FileName)
	if c.saved == [sha256.Size]byte{} {
		err = errors.Join(statefile.Write(path, b), atomicfile.SyncDir(filepath.Dir(dir)))
	} else {
		err = statefile.Update(path, b)
	}
	if err == nil {
		c.saved = sum
	}
	c.refused = err != nil
	return err
}

// diskError names the disk and the way out when it is full.
func (t *Table) diskError(what string, err error) error {
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		err := errkind.Exhausted("%s: disk of %s is full: free some space, or remove containers and images that are not needed", what, t.stateDir)
		return reason.DiskFull.Mark(err)
	}
	return fmt.Errorf("%s: %w", what, err)
}

// AwaitEnd waits until the container runs no more; timeout below 0 waits for ever.
func (c *Entry) AwaitEnd(ctx context.Context, timeout time.Duration) bool {
	var limit <-chan time.Time
	if timeout >= 0 {
		t := time.NewTimer(timeout)
		defer t.Stop()
		limit = t.C
	}
	for {
		r, _, removed, changed := c.Watch()
		if removed || !r.State.Active() {
			return true
		}
		select {
		case <-changed:
		case <-limit:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// Mounts reports whether a run of the container has the volume mounted or is about to. The record alone does not say: it is not clean from
// the beginning of a start, when the volume may still have to be filled, until after the end of the run.
func (c *Entry) Mounts(volume string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return (c.mounting || c.rec.State.Active()) && slices.ContainsFunc(c.rec.Volumes, func(v record.Volume) bool { return v.Name == volume })
}

// HasMounts is Mounts for whatever the container mounts.
func (c *Entry) HasMounts() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mounting || c.rec.State.Active()
}

// SetMounting marks a start that has filled its volumes but is not recorded as running yet.
func (c *Entry) SetMounting(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mounting = on
}

// Health returns the results of the last run's health check, or nil if it has none.
func (c *Entry) Health() *container.Health {
	c.mu.Lock()
	h := c.health
	c.mu.Unlock()
	if h == nil {
		return nil
	}
	return h.Report()
}

// StopHealth ends the probes. Their results stay.
func (c *Entry) StopHealth() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.health != nil {
		c.health.Stop()
	}
}

// SetHealth replaces the health monitor and stops the previous one.
func (c *Entry) SetHealth(m *health.Monitor) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.health != nil {
		c.health.Stop()
	}
	c.health = m
}

// EndRun is Update for an exit. It calls f only if the container is running, and reports whether it was: a run ends once. The end of
// a container with --rm is not written: its record is deleted next, and until then the supervisor's journal has the exit.
func (c *Entry) EndRun(f func(*record.Container)) (ended bool, err error) {
	err = c.update(func(r *record.Container) {
		if ended = r.State.Active(); ended {
			f(r)
			c.exits++
			c.lastEnd = r.State
		}
		c.early = !ended
	}, nil, !c.Record().HostConfig.AutoRemove)
	return ended, err
}

// BeginRun is Update for a start. It reports whether an exit came before it, which may be this run's. The start of a container with
// --rm is not written: the supervisor knows it, and after a reboot the container is removed in any case.
func (c *Entry) BeginRun(f func(*record.Container)) (early bool, err error) {
	err = c.update(func(r *record.Container) {
		f(r)
		early, c.early = c.early, false
	}, nil, !c.Record().HostConfig.AutoRemove)
	return early, err
}

// FailStart is Update for a start that did not become a run.
func (c *Entry) FailStart(f func(*record.Container)) error {
	return c.Update(func(r *record.Container) {
		c.failures++
		f(r)
	})
}

// DeleteRecord deletes the record's file. Later updates do nothing, also if the disk has refused the deletion.
func (c *Entry) DeleteRecord() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	dir := c.table.Dir(c.rec.ID)
	err := record.RemoveDraft(dir) // first, or it would stand in for the record
	if err == nil {
		err = statefile.Remove(filepath.Join(dir, record.FileName))
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	c.gone = c.gone || err == nil || diskfault.Unwritable(err)
	return err
}

// MarkRemoved notifies the watchers that the removal is complete.
func (c *Entry) MarkRemoved() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removed = true
	close(c.changed)
	c.changed = make(chan struct{})
}
