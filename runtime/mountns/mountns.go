// Package mountns gives a process a directory whose mounts nobody else sees and that are gone with the process, however it ends.
//
// The process goes on in a mount namespace of its own. Everywhere but below the directory its mounts and those of the host stay the same: what
// one mounts or unmounts the other gets, too. Used by cmd/daemon, whose image builder mounts.
package mountns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// hostEnv hands the host's mount namespace, an open file, to the process's second life.
const hostEnv = "SKEIN_HOST_MOUNTS"

// Host is the mount namespace that a process was started in.
type Host struct{ ns *os.File }

// Enter moves the process into a mount namespace of its own, in which dir is private. That takes a new start of the program: the call does not
// return the first time, and the program comes here again, as the same process with the same arguments.
//
// With nil the process is where it was: after an error, or because mounts are not shared between namespaces here, as systemd makes them, so that
// the process would not see what is mounted later. What it mounts below dir the host sees then, and the next call unmounts what was left.
func Enter(dir string) (*Host, error) {
	if v, again := os.LookupEnv(hostEnv); again {
		return resume(v)
	}
	at, shared, err := mountOf(dir)
	if err != nil {
		return nil, err
	}
	if !shared {
		return nil, Unmount(dir)
	}
	failed := make(chan error)
	go func() {
		runtime.LockOSThread() // for good: the namespace is this thread's; execve keeps it
		failed <- leave(dir, at)
	}()
	return nil, fmt.Errorf("mount namespace for %s: %w", dir, <-failed)
}

func resume(v string) (*Host, error) {
	fd, err := strconv.Atoi(v)
	if err == nil {
		_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFD, unix.FD_CLOEXEC)
	}
	if err != nil {
		return nil, fmt.Errorf("%s=%q: it is set by this program alone: unset it: %w", hostEnv, v, err)
	}
	return &Host{os.NewFile(uintptr(fd), "host mounts")}, os.Unsetenv(hostEnv)
}

// leave changes the namespace and executes the program again, or returns why not; at is the mount that dir is on.
func leave(dir, at string) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	ns, err := unix.Open("/proc/thread-self/ns/mnt", unix.O_RDONLY, 0)
	if err != nil {
		return err
	}
	theirs, err := unix.Open(at, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return err
	}
	ours, err := unix.Open(at, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	// What is mounted on a shared mount appears at the host, too: for this one mount it must not be shared, and is again afterwards.
	err = errors.Join(
		unix.Mount("", at, "", unix.MS_PRIVATE, ""),
		unix.Mount(dir, dir, "", unix.MS_BIND, ""),
		unix.MoveMount(theirs, "", ours, "", unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_EMPTY_PATH|unix.MOVE_MOUNT_SET_GROUP))
	if err != nil {
		return err
	}
	return syscall.Exec(exe, os.Args, append(os.Environ(), hostEnv+"="+strconv.Itoa(ns)))
}

// Do runs f in the host's mount namespace, on a thread that ends with it. Processes that f starts stay there. A nil Host is the process's own.
func (h *Host) Do(f func() error) error {
	if h == nil {
		return f()
	}
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // for good
		if unix.Gettid() == unix.Getpid() {
			// The main thread never ends, and /proc/self shows its mounts. While it is locked here, f gets another.
			defer runtime.UnlockOSThread()
			done <- h.Do(f)
			return
		}
		err := unix.Unshare(unix.CLONE_FS)
		if err == nil {
			err = unix.Setns(int(h.ns.Fd()), unix.CLONE_NEWNS)
		}
		if err != nil {
			done <- fmt.Errorf("enter the host's mount namespace: %w", err)
			return
		}
		done <- f()
	}()
	return <-done
}

// mountOf returns the mount point that dir is on, and whether it and the root are shared.
func mountOf(dir string) (at string, shared bool, err error) {
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		return "", false, err
	}
	points, err := mounts()
	if err != nil {
		return "", false, err
	}
	root := false
	for _, m := range points { // the deepest counts, and of several on one point the last
		if m.point == "/" {
			root = m.shared
		}
		if within(dir, m.point) && len(m.point) >= len(at) {
			at, shared = m.point, m.shared
		}
	}
	return at, shared && root, nil
}

// Unmount detaches everything that is mounted below dir or on it.
func Unmount(dir string) error {
	points, err := mounts()
	if err != nil {
		return err
	}
	var errs []error
	for i := len(points) - 1; i >= 0; i-- { // the latest lies on top
		if p := points[i].point; within(p, dir) {
			if err := unix.Unmount(p, unix.MNT_DETACH); err != nil && !errors.Is(err, unix.EINVAL) {
				errs = append(errs, fmt.Errorf("unmount %s: %w", p, err))
			}
		}
	}
	return errors.Join(errs...)
}

type mountPoint struct {
	point  string
	shared bool
}

func mounts() ([]mountPoint, error) {
	b, err := os.ReadFile("/proc/thread-self/mountinfo")
	if err != nil {
		return nil, err
	}
	var out []mountPoint
	for line := range strings.Lines(string(b)) {
		head, _, _ := strings.Cut(line, " - ")
		if f := strings.Fields(head); len(f) >= 6 {
			out = append(out, mountPoint{unescape(f[4]), strings.Contains(strings.Join(f[6:], " "), "shared:")})
		}
	}
	return out, nil
}

func within(p, dir string) bool { return dir == "/" || p == dir || strings.HasPrefix(p, dir+"/") }

// unescape undoes the kernel's octal escapes of blanks and backslashes.
func unescape(s string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(s)
}
