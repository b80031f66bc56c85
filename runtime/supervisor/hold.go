package supervisor

import (
	"github.com/containerd/errdefs"

	"skein/runtime"
)

// endHold lets a container go on that a client had paused for its own work. It is called while there is no client.
func (s *server) endHold(c *container) {
	c.mu.Lock()
	held := c.rec.Held && c.rec.State.Status == runtime.Paused
	c.mu.Unlock()
	if !held {
		return
	}
	s.gate.Enter()
	defer s.gate.Leave()
	s.log.Warn("the daemon is gone; unpausing a container that it had paused", "container", c.id)
	if err := c.resume(); err != nil && !errdefs.IsFailedPrecondition(err) { // the next daemon was faster
		s.log.Error("cannot unpause a container", "container", c.id, "err", err)
	}
}
