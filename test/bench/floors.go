package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// plainWrite measures what the kernel alone needs to take a file of this size. It belongs before the work that it is compared with: the
// host of a virtual machine takes free memory back, and whoever uses it first pays several times the price.
func (b *bench) plainWrite(ctx context.Context, megabytes int64) (cost, error) {
	path := filepath.Join(b.Nodes[0].StateDir, "plain")
	dd := exec.CommandContext(ctx, "dd", "if=/dev/zero", "of="+path, "bs=50000", fmt.Sprint("count=", 20*megabytes))
	begun := time.Now()
	if out, err := dd.CombinedOutput(); err != nil {
		return cost{}, fmt.Errorf("dd: %w: %s", err, out)
	}
	return cost{name: "dd of as much", cpu: dd.ProcessState.UserTime() + dd.ProcessState.SystemTime(), wall: time.Since(begun)}, os.Remove(path)
}

// plainProgram measures what the containers' program needs to start and end without a container. It is part of every start.
func (b *bench) plainProgram(ctx context.Context) (cost, error) {
	c := cost{name: "the containers' program alone"}
	begun := time.Now()
	err := repeat(b.opts.rounds, func(int) error {
		program := exec.CommandContext(ctx, filepath.Join(b.dir, "noop"), "true")
		if err := program.Run(); err != nil {
			return fmt.Errorf("run noop: %w", err)
		}
		c.cpu += program.ProcessState.UserTime() + program.ProcessState.SystemTime()
		return nil
	})
	c.wall = time.Since(begun)
	return c.per(b.opts.rounds), err
}

// raftLease is how often hashicorp/raft wakes a leader, also one that is alone. It cannot be changed while Raft runs.
const raftLease = 750 * time.Millisecond

// plainTimer measures what kernel and Go runtime alone need to wake this process that often, for the time of an idle measurement.
func plainTimer(ctx context.Context) (cost, error) {
	runtime.GC() // or the collection of every two minutes may fall into it
	before := clockTime(unix.CLOCK_PROCESS_CPUTIME_ID)
	for range idleTime / raftLease {
		select {
		case <-time.After(raftLease):
		case <-ctx.Done():
			return cost{}, ctx.Err()
		}
	}
	return cost{name: "20 s of a timer like Raft's alone", cpu: clockTime(unix.CLOCK_PROCESS_CPUTIME_ID) - before}, nil
}

func clockTime(clock int32) time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(clock, &t) // every Linux has the clocks of processor time
	return time.Duration(t.Nano())
}
