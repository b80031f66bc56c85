package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"skein/agent/engine/containers"
	"skein/agent/engine/logopts"
	"skein/agent/engine/record"
	"skein/agent/engine/snapshots"
	"skein/runtime/diskfault"
)

// This file lets containers be stopped and removed while the disk is full or has failed.

// updateAnyway changes a record for a step that must go on without the disk. It reports whether the change is saved. If not, the backlog
// saves it later.
func (e *Engine) updateAnyway(c *containers.Entry, change func(*record.Container)) (saved bool) {
	err := c.Update(change)
	if err == nil {
		return true
	}
	r := c.Record()
	e.log.Warn("a container's record will be saved when the disk takes writes again", "container", r.Name, "err", err)
	e.backlog.add(backlogKey{container: r.ID}, func() error { return c.Update(func(*record.Container) {}) })
	return false
}

// markStopped keeps a container's restart policy from starting it again.
func (e *Engine) markStopped(c *containers.Entry) {
	saved := e.updateAnyway(c, func(r *record.Container) {
		r.State.StoppedByUser = true
		if r.State.Status == container.StateRestarting {
			r.State.Status = container.StateExited
		}
	})
	if saved {
		return
	}
	r := c.Record()
	if err := record.MarkStopped(e.containers.Dir(r.ID)); err != nil && r.Task == "" {
		e.log.Warn("if the daemon ends before its disk works again, the next one will not know that this container was stopped", "container", r.Name, "err", err)
	}
}

// deleteStored deletes a container's root filesystem and then its record. What the disk refuses is left to the backlog.
func (e *Engine) deleteStored(ctx context.Context, c *containers.Entry) error {
	r := c.Record()
	if isFull(e.cfg.StateDir) {
		if err := e.makeRoom(ctx, r); err != nil {
			e.log.Warn("free the space of a container", "container", r.Name, "err", err)
		}
	}
	rootErr := snapshots.Remove(ctx, e.cfg.Images, r)
	if rootErr != nil && !diskfault.Unwritable(rootErr) {
		return fmt.Errorf("root filesystem: %w", rootErr)
	}
	// The record goes even if the root filesystem stays. The next daemon would show that as a damaged container, which never starts.
	recordErr := c.DeleteRecord()
	if recordErr != nil && !diskfault.Unwritable(recordErr) {
		return recordErr
	}
	if err := errors.Join(rootErr, recordErr); err != nil {
		e.log.Warn("a removed container's files will be deleted when the disk takes writes again", "container", r.Name, "err", err)
		e.backlog.add(backlogKey{container: r.ID, isRemoval: true}, func() error {
			return errors.Join(snapshots.Remove(ctx, e.cfg.Images, r), c.DeleteRecord(), os.RemoveAll(e.containers.Dir(r.ID)))
		})
	}
	return nil
}

// isFull reports whether a disk may lack the room for a transaction of the image store's database.
func isFull(dir string) bool {
	const transactionBytes = 1 << 20
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) == nil && fs.Bavail*uint64(fs.Bsize) < transactionBytes
}

// makeRoom deletes what a container has written. The image store would do so only after it has written to its database.
func (e *Engine) makeRoom(ctx context.Context, r record.Container) error {
	err := snapshots.Empty(ctx, e.cfg.Images, r)
	logPath := logopts.Path(e.containers.Dir(r.ID), r)
	if logPath == "" {
		return err
	}
	logFiles, globErr := filepath.Glob(logPath + "*")
	for _, path := range logFiles {
		err = errors.Join(err, os.Remove(path))
	}
	return errors.Join(err, globErr)
}
