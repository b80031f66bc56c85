package destination

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// runTied runs a program that dies with this process. An orphan would store a snapshot that the next daemon is deleting.
func runTied(cmd *exec.Cmd, d disguise) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if d.hideProcesses {
		cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWPID
	}
	// The signal comes when the thread ends, so the thread has to outlive the program.
	return withHostname(d.hostname, func() error {
		if err := cmd.Start(); err != nil {
			return err
		}
		if started := resticStarted.Load(); started != nil {
			(*started)(cmd.Process)
		}
		return cmd.Wait()
	})
}

var resticStarted atomic.Pointer[func(*os.Process)]

// OnResticStart has started called with each restic that this process runs on a repository. It holds for the whole process, as do the
// protections of a daemon that restic must not inherit.
func OnResticStart(started func(*os.Process)) { resticStarted.Store(&started) }

// withHostname calls f on a thread of its own, whose children see another host name. An empty name leaves it as it is.
func withHostname(name string, f func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		if name == "" {
			defer runtime.UnlockOSThread()
			result <- f()
			return
		}
		if unix.Gettid() == unix.Getpid() {
			// The main thread stands for the process in /proc, and never ends. While it is held here, the next goroutine gets another.
			defer runtime.UnlockOSThread()
			result <- withHostname(name, f)
			return
		}
		// The thread stays locked, so that it ends with this goroutine and nothing else sees the name.
		if err := renameThreadsHost(name); err != nil {
			result <- fmt.Errorf("set a host name for restic: %w", err)
			return
		}
		result <- f()
	}()
	return <-result
}

func renameThreadsHost(name string) error {
	if err := unix.Unshare(unix.CLONE_NEWUTS); err != nil {
		return err
	}
	return unix.Sethostname([]byte(name))
}

// canDisguise reports whether this process may make namespaces, as a daemon may.
var canDisguise = sync.OnceValue(func() bool {
	return withHostname("skein", func() error { return nil }) == nil
})

// tryLockFile does not wait. The lock lasts until every process that has the open file has closed it, or has died.
func tryLockFile(f *os.File, kind lockKind) error {
	how := unix.LOCK_SH
	if kind == exclusiveLock {
		how = unix.LOCK_EX
	}
	return unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
}

// freeBytes returns 0 if it cannot tell.
func freeBytes(dir string) int64 {
	var disk unix.Statfs_t
	if unix.Statfs(dir, &disk) != nil {
		return 0
	}
	return int64(disk.Bavail) * int64(disk.Bsize)
}
