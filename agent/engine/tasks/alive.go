package tasks

import (
	"errors"

	"golang.org/x/sys/unix"
)

// Alive asks the kernel whether the task's process exists, since the record may lag behind.
func (t *controller) Alive() bool {
	c := t.Engine.TaskContainer(t.a.TaskId)
	if c == nil {
		return false
	}
	r, _, _ := c.Watch()
	return r.State.Active() && !processEnded(r.State.Pid)
}

// processEnded reports whether the kernel says that a process has ended, even if nobody has collected its exit code yet.
func processEnded(pid int) bool {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return errors.Is(err, unix.ESRCH)
	}
	defer unix.Close(fd)
	readable, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return err == nil && readable > 0
}
