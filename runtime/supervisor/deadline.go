package supervisor

import (
	"context"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/runtime"
)

// deadlineLook bounds the wait for a deadline: timers stand still while the machine sleeps, and its uptime does not.
const deadlineLook = time.Second

// Uptime is the clock of runtime.Supervisor.EndAt.
func Uptime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // every kernel has it
	return time.Duration(now.Nano())
}

// setDeadline takes effect also if it cannot be saved: a full disk must not end a container that was given more time.
func (c *container) setDeadline(uptime time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if st := c.rec.State.Status; c.deleted || st == "" || st == runtime.Stopped || c.rec.Expired {
		return c.errf(errdefs.ErrFailedPrecondition, "end at: it does not run")
	}
	sooner := uptime != 0 && (c.rec.EndAt == 0 || uptime < c.rec.EndAt)
	if c.rec.EndAt = uptime; sooner {
		select {
		case c.srv.deadlines <- struct{}{}:
		default:
		}
	}
	if err := c.save(); err != nil {
		return c.wrap("save state", err)
	}
	return nil
}

// keepDeadlines kills the containers whose time is over, until ctx is done.
func (s *server) keepDeadlines(ctx context.Context) {
	for {
		next := lookAgain
		for _, c := range s.all() {
			next = min(next, s.keepDeadline(c))
		}
		select {
		case <-ctx.Done():
			return
		case <-s.deadlines:
		case <-time.After(next):
		}
	}
}

// keepDeadline returns when to look at a container again.
func (s *server) keepDeadline(c *container) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rec.EndAt == 0 || c.rec.State.Status == runtime.Stopped {
		return lookAgain
	}
	if left := c.rec.EndAt - Uptime(); left > 0 {
		return min(left, deadlineLook)
	}
	if !c.rec.Expired {
		s.log.Warn("a container has reached its deadline, and is killed", "container", c.id)
	}
	c.rec.Expired = true
	s.conns.Go(func() {
		s.gate.Enter()
		defer s.gate.Leave()
		if err := c.group.Kill(); err != nil {
			s.log.Error("cannot kill a container", "container", c.id, "err", err)
		}
	})
	return deadlineLook
}
