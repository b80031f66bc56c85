package nemesis

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"skein/cmd/dev"
)

const (
	loopMajor    = 7
	ext4Shutdown = 0x8004587d // ioctl(2): from now on the file system answers EIO
	noLogFlush   = 2          // its argument: nothing that is not on the disk yet gets there
)

// checkOwnDisk keeps a fault from hitting the disk of the machine.
func checkOwnDisk(n *dev.Node) error {
	var own, parent unix.Stat_t
	if err := errors.Join(unix.Stat(n.StateDir, &own), unix.Stat(filepath.Dir(n.StateDir), &parent)); err != nil {
		return err
	}
	if own.Dev == parent.Dev || unix.Major(own.Dev) != loopMajor {
		return fmt.Errorf("node %s has no disk of its own: start its cluster with disks", n.Name)
	}
	return nil
}

// FillDisk leaves so many bytes of a node's disk. A further call takes what has become free since.
func FillDisk(n *dev.Node, room int64) (undo func() error, err error) {
	if err := checkOwnDisk(n); err != nil {
		return nil, err
	}
	path := filepath.Join(n.StateDir, "ballast")
	undo = func() error { return os.Remove(path) }
	return undo, GrowBallast(path, room)
}

// GrowBallast extends a file until its disk has so many bytes left, even while others write there.
// The caller must have made that disk for the test.
func GrowBallast(path string, room int64) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()

	for step := int64(64 << 20); step >= 4096; {
		var st unix.Statfs_t
		if err := unix.Fstatfs(int(f.Fd()), &st); err != nil {
			return err
		}
		size, err := f.Seek(0, 2)
		if err != nil {
			return err
		}
		want := min(step, int64(st.Bavail)*st.Bsize-room)
		if want <= 0 {
			break
		}
		if err := unix.Fallocate(int(f.Fd()), 0, size, want); errors.Is(err, unix.ENOSPC) {
			step /= 2
		} else if err != nil {
			return err
		}
	}
	return nil
}

// FailDisk makes a node's disk answer with I/O errors until it is mounted anew.
func FailDisk(n *dev.Node) error {
	if err := checkOwnDisk(n); err != nil {
		return err
	}
	dir, err := os.Open(n.StateDir)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := unix.IoctlSetPointerInt(int(dir.Fd()), ext4Shutdown, noLogFlush); err != nil {
		return fmt.Errorf("shut the file system on %s down: %w", n.StateDir, err)
	}
	return nil
}

// FreezeDisk makes every write to a node's disk wait.
//
// A process that waits for a frozen disk cannot be killed. So a shell in a session of its own thaws the disk when its input ends, which also
// happens when this program panics or is killed.
func FreezeDisk(n *dev.Node) (thaw func() error, err error) {
	if err := checkOwnDisk(n); err != nil {
		return nil, err
	}
	const script = `trap '' PIPE TERM; fsfreeze --freeze "$1" || exit; echo; read -r line; fsfreeze --unfreeze "$1"`
	shell := exec.Command("sh", "-c", script, "sh", n.StateDir)
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	shell.Stderr = os.Stderr
	input, err := shell.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := shell.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := shell.Start(); err != nil {
		return nil, err
	}
	thaw = func() error { return errors.Join(input.Close(), shell.Wait()) }
	if _, err := io.ReadFull(output, make([]byte, 1)); err != nil {
		return nil, fmt.Errorf("freeze the disk of %s with fsfreeze (of util-linux): %w", n.Name, errors.Join(err, thaw()))
	}
	return thaw, nil
}
