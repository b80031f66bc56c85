package supervisor

import (
	"sync"
	"testing"

	"github.com/containerd/errdefs"
)

// Other calls can find the socket closed before Shutdown has read its answer.
func TestCallsDuringShutdownStartNoSupervisor(t *testing.T) {
	e := newEnv(t)

	for round := range 20 {
		pid := e.supervisorPID()
		done := make(chan struct{})
		var callers sync.WaitGroup
		for range 8 {
			callers.Go(func() {
				for {
					select {
					case <-done:
						return
					default:
						_, _ = e.sup.List(e.ctx) // It fails from the shutdown on.
					}
				}
			})
		}

		err := e.sup.Shutdown(e.ctx, true)
		close(done)
		callers.Wait()
		e.must(err)
		e.until(func() bool { return !processAlive(pid) })

		if _, err := Dial(e.ctx, e.cfg.SocketPath); !errdefs.IsUnavailable(err) {
			t.Fatalf("round %d: a supervisor runs after the shutdown (dial: %v)", round, err)
		}
		e.ensure()
	}
}
