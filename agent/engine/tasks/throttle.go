package tasks

import (
	"context"
	"runtime"
	"sync"
	"time"
)

// maxHold is how long one container counts against the throttle: those that hang on a volume must not stop all others.
const maxHold = 10 * time.Second

// throttle bounds the containers that are created or started at once. Each holds a thread while it waits for the kernel's locks; thousands
// of these keep the daemon from those locks too, and pivot_root visits every thread.
type throttle chan struct{}

func newThrottle() throttle { return make(throttle, max(64, 8*runtime.GOMAXPROCS(0))) }

// do calls f when there is room, or returns the error of ctx.
func (t throttle) do(ctx context.Context, f func() error) error {
	select {
	case t <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	release := sync.OnceFunc(func() { <-t })
	defer release()
	defer time.AfterFunc(maxHold, release).Stop()
	return f()
}
