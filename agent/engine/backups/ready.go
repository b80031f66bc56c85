package backups

import (
	"context"
	"time"

	"skein/overlay/diag"
	"skein/runtime/backoff"
)

// awaitSetUp waits until a service that has started on empty volumes can load a dump.
//
// The health check is not enough. The official images of databases set themselves up with a temporary server, which passes most checks. It
// differs from the real one in that other machines could not connect to it.
func (s *Server) awaitSetUp(ctx context.Context, id string, timeout time.Duration) error {
	c, err := s.Containers.ContainerInspect(ctx, id, false)
	if err != nil {
		return err
	}
	patience := stayUp
	if len(c.Config.ExposedPorts) > 0 {
		patience = timeout
	}
	// A service need not listen at all, so the end of this wait is no failure.
	deadline := time.Now().Add(patience)
	for !diag.Listens(c.State.Pid) && time.Now().Before(deadline) {
		if err := backoff.Sleep(ctx, checkPause); err != nil {
			return err
		}
		if err := s.alive(ctx, id); err != nil {
			return err
		}
	}
	ctx, cancel := withCheckTimeout(ctx, timeout)
	defer cancel()
	_, err = s.prove(ctx, id, nil)
	return err
}
