package conditions

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"skein/manager/api"
	"skein/runtime/diskfault"
)

// A busy disk can take long for one write, but it completes others meanwhile. A hung disk completes none.
const (
	// stalledAfter is how long a write may wait on a device that completes nothing.
	stalledAfter = 9 * time.Second
	// unobservedStalledAfter applies where the kernel has no counters for the device, as with ZFS.
	unobservedStalledAfter = 30 * time.Second
	// busyStalledAfter is how long a write may wait however many others complete.
	busyStalledAfter = 2 * time.Minute
)

// Disk checks that the disk of a directory has room, and takes a write in time.
func Disk(dir string) Check {
	probe := &diskProbe{dir: dir}
	check := &diskCheck{dir: dir, write: attempt{operation: probe.write}, completedWrites: writeCounter(dir)}
	return check.run
}

type diskCheck struct {
	dir             string
	write           attempt
	completedWrites func() (count uint64, known bool)

	lastCount    uint64
	lastProgress time.Duration // how long the write had waited when the count last changed
}

func (d *diskCheck) run(ctx context.Context) *api.NodeCondition {
	done, err := d.write.poll(ctx)
	if !done {
		if d.stalled() {
			return d.condition(api.NodeCondition_DISK_STALLED, "completes no write")
		}
		return nil
	}
	d.lastProgress = 0
	errno, _ := errors.AsType[syscall.Errno](err)
	switch {
	case diskfault.Failed(err):
		return d.condition(api.NodeCondition_DISK_FAILED, fmt.Sprintf("has failed (%v)", errno))
	case diskfault.Unwritable(err):
		return d.condition(api.NodeCondition_DISK_FULL, "is full")
	}
	// Any other error, such as a lack of file descriptors, says nothing about the disk.
	return nil
}

// stalled judges a write that is still under way.
func (d *diskCheck) stalled() bool {
	waited := d.write.waited
	count, known := d.completedWrites()
	if !known {
		return waited >= unobservedStalledAfter
	}
	if count != d.lastCount {
		d.lastCount = count
		d.lastProgress = waited
	}
	// Checks are not exactly checkEvery apart, and a few missing milliseconds must not cost a whole round.
	idle := (waited - d.lastProgress).Round(time.Second)
	return idle >= stalledAfter || waited >= busyStalledAfter
}

func (d *diskCheck) condition(kind api.NodeCondition_Kind, what string) *api.NodeCondition {
	return &api.NodeCondition{Kind: kind, Detail: fmt.Sprintf("the disk of %s %s", d.dir, what)}
}
