package engine

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/runtime"
	"skein/runtime/reason"
)

// signalExitBase plus the number of a signal is the exit code of a process that the signal ended.
const signalExitBase = 128

// endCause returns who ended a run, or "" if it ended by itself. state is the container's state just before the end.
func endCause(state record.State, exit runtime.Exit) reason.Cause {
	switch {
	case exit.Code == runtime.UnknownExit, exit.Unattended, exit.Expired:
		return reason.ByNode
	case state.StoppedByUser:
		return reason.ByOperator
	case exit.Unwatched && killedFromOutside(exit): // it went down together with its supervisor
		return reason.ByNode
	}
	return ""
}

// killedFromOutside reports whether a process ended by one of the two signals with which a machine ends everything when it goes down.
func killedFromOutside(exit runtime.Exit) bool {
	signal := syscall.Signal(exit.Code - signalExitBase)
	return !exit.OOMKilled && (signal == syscall.SIGKILL || signal == syscall.SIGTERM)
}

// markEndedWithoutDaemon records an end that happened while no daemon ran. A container that was killed then is taken to have gone down
// with its machine. If that is wrong, no bad version passes: the next task still has to outlive its monitor time.
func (e *Engine) markEndedWithoutDaemon(c *containers.Entry, exit runtime.Exit) {
	if !e.markEnded(c, exit) || !killedFromOutside(exit) || c.Record().State.EndedBy != "" {
		return
	}
	if err := c.Update(func(r *record.Container) { r.State.EndedBy = reason.ByNode }); err != nil {
		e.log.Error("record the end of a container", "container", c.Record().Name, "err", err)
	}
}

// endedWithMachine reports whether a run began before the machine's last start, and has not ended by itself or on request.
func endedWithMachine(state record.State, exit runtime.Exit, uptime time.Duration) bool {
	isOfEarlierBoot := !state.StartedAt.IsZero() && time.Since(state.StartedAt) > uptime
	return isOfEarlierBoot && !state.StoppedByUser && (exit.Code == runtime.UnknownExit || killedFromOutside(exit))
}

func uptime() time.Duration {
	var sinceBoot unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &sinceBoot) // every kernel has it
	return time.Duration(sinceBoot.Nano())
}
