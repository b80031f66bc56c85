package supervisor

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"skein/runtime"
)

func TestKilledExecLeavesNoChildren(t *testing.T) {
	e := newEnv(t)
	first := e.start(e.config("box", "sleep")) // It reaps nothing.
	start := func(id, args string) int {
		pid, err := e.sup.Exec(e.ctx, "box", runtime.Process{ID: id, Args: strings.Fields("/inside " + args), Detach: true})
		e.must(err)
		return pid
	}
	awaitChild := func(parent, session int) (int, *os.File) {
		var pid int
		e.until(func() bool {
			// Go's first start of a process is preceded by a child that only probes the kernel, and has one thread.
			for _, pid = range childrenInSession(parent, session) {
				if threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid)); len(threads) > 1 {
					return true
				}
			}
			return false
		})
		handle, err := openPID(pid)
		e.must(err)
		t.Cleanup(func() { handle.Close() })
		return pid, handle
	}

	careless := start("careless", "spawn sleep")
	_, neverReaped := awaitChild(careless, careless)
	shell := start("shell", "child child sleep")
	child, _ := awaitChild(shell, shell)
	_, grandchild := awaitChild(child, shell)

	e.must(e.sup.SignalExec(e.ctx, "box", "shell", 9))
	e.execExit("shell")
	if orphans := childrenInSession(first, shell); len(orphans) > 0 || !alreadyEnded(grandchild) {
		t.Errorf("processes are left; the container's first process has inherited %v", orphans)
	}
	if alreadyEnded(neverReaped) {
		t.Error("the child of another exec was killed")
	}

	e.must(e.sup.SignalExec(e.ctx, "box", "careless", 9))
	e.execExit("careless")
	e.until(func() bool { return alreadyEnded(neverReaped) })
}
