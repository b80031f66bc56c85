package destination

import (
	"os/exec"
	"runtime"
	"syscall"
)

// runTied runs a program that dies with this process. An orphan would store a snapshot that the next daemon is deleting.
func runTied(cmd *exec.Cmd) error {
	runtime.LockOSThread() // the signal comes when the thread ends
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd.Run()
}
