package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"skein/cmd/dev"
	"skein/runtime/backoff"
	"skein/test/soak/nemesis"
)

// diskBytes of the small disk: the raft log, its reserve of 64 MiB, and room.
const diskBytes = 256 << 20

// fullDisk fills the disk of the leader's raft log: another manager must lead soon and take writes; with room again the node must be
// whole without a restart.
func fullDisk(ctx context.Context, w *world) error {
	n, err := w.leaderOnSmallDisk(ctx)
	if err != nil {
		return err
	}
	ballast := filepath.Join(n.StateDir, raftDir, "ballast")
	defer os.Remove(ballast)
	for _, leave := range []int64{40 << 20, 0} {
		if err := nemesis.GrowBallast(ballast, leave); err != nil {
			return fmt.Errorf("fill the disk with %s: %w", ballast, err)
		}
		w.say("  disk of leader %s: %d MiB left", n.Name, leave>>20)
		err := w.firstWrite(ctx)
		for range 5 { // not by luck
			_, perr := w.persist(ctx, failoverTime, "sf", nil)
			err = errors.Join(err, perr)
			backoff.Sleep(ctx, 300*time.Millisecond)
		}
		if err != nil {
			return err
		}
	}
	if n.PID == 0 || syscall.Kill(n.PID, 0) != nil {
		return fmt.Errorf("the daemon of %s ended because its disk is full", n.Name)
	}
	return nil
}

// smallDisk restarts the node with its raft log on a tmpfs. It goes with the cluster.
func (w *world) smallDisk(ctx context.Context, n *dev.Node, dir string) error {
	w.away(n, true)
	defer w.away(n, false)
	if err := w.Kill(n); err != nil {
		return err
	}
	old := dir + ".old"
	if err := os.Rename(dir, old); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if err := unix.Mount("skein-chaos", dir, "tmpfs", 0, fmt.Sprintf("size=%d,mode=0700", diskBytes)); err != nil {
		return err
	}
	if msg, err := exec.Command("cp", "-a", old+"/.", dir).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, msg)
	}
	if err := os.RemoveAll(old); err != nil {
		return err
	}
	return w.start(ctx, n)
}

// leaderOnSmallDisk gives each leader a small disk, until one that has it leads. Killing leaders until a given node leads would not end:
// managers stand for election in the order of their IDs, so two of them can take turns for ever.
func (w *world) leaderOnSmallDisk(ctx context.Context) (*dev.Node, error) {
	for {
		leader, err := w.leader(ctx)
		if err != nil {
			return nil, err
		}
		dir := filepath.Join(leader.StateDir, raftDir)
		var disk unix.Statfs_t
		if err := unix.Statfs(dir, &disk); err != nil {
			return nil, err
		}
		if disk.Type == unix.TMPFS_MAGIC {
			return leader, nil
		}
		if err := w.smallDisk(ctx, leader, dir); err != nil {
			return nil, err
		}
		w.check(ctx, "small disk", true)
	}
}
