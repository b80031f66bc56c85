// This file tells whether a task has run out of memory while it was stopping.

package task

import (
	"errors"
	"fmt"

	"skein/manager/api"
	"skein/runtime/reason"
)

// noteEarlierOOMKills is called when a task begins to stop. Exit.OOM covers a container's whole life, and a server that lost a child
// process last week has not lost work in this stop.
func (w *worker) noteEarlierOOMKills() {
	if w.hadOOMKill == nil {
		witness, ok := w.ctl.(OOMWitness)
		w.hadOOMKill = new(ok && witness.HasOOMKill())
	}
}

// reportShutdown reports the end of a task that was told to stop. Its state is shutdown even if it ran out of memory: managers would
// count a failure against the service.
func (w *worker) reportShutdown(exit Exit) {
	// If the container has ended before its stop began, only the exit code ties a kill to that end.
	ranOut := exitCode(exit) == reason.OutOfMemory
	if w.hadOOMKill != nil {
		ranOut = exit.OOM && !*w.hadOOMKill
	}
	if !ranOut {
		w.reportExit(api.TaskShutdown, "shutdown", nil, exit)
		return
	}

	why := reason.Reason{Code: reason.OutOfMemory}
	err := errors.New("task: out of memory while it was stopping: its limit is too low for what it does")
	if exit.Shortage != nil {
		why.Node = exit.Shortage.Hostname
		err = fmt.Errorf("task: out of memory while it was stopping: %s", exit.Shortage)
	}
	w.reportExit(api.TaskShutdown, "shutdown", why.Mark(err), exit)
}
