package tasks

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/health"
	"skein/agent/engine/record"
	"skein/runtime/reason"
)

const (
	readyWait    = 10 * time.Second      // how long a task may take to listen before it is called running all the same
	readyPoll    = 20 * time.Millisecond // the kernel announces no LISTEN; grows to readyPollMax
	readyPollMax = 200 * time.Millisecond
)

// Ready waits until the task can serve.
func (t *controller) Ready(ctx context.Context) (string, error) {
	c, err := t.mustContainer()
	if err != nil {
		return "", err
	}

	if err := t.awaitCheckAndRoutes(ctx, c); err != nil {
		return "", err
	}
	return t.awaitPorts(ctx, c)
}

func (t *controller) awaitCheckAndRoutes(ctx context.Context, c Container) error {
	r, _, _ := c.Watch()
	if r.HealthCheck() != nil || t.a.Routed {
		// Connections that wait for this task go on as soon as it listens. Its health may depend on them.
		stop := t.watchListeners(ctx, c)
		defer stop()
	}

	if r.HealthCheck() != nil {
		if err := t.awaitHealthy(ctx, c); err != nil {
			return err
		}
	}
	return t.reach.await(ctx, c)
}

func (t *controller) awaitHealthy(ctx context.Context, c Container) error {
	t.activity.Store(awaitingCheck)
	defer t.activity.Store("")

	for {
		r, removed, changed := c.Watch()
		if removed || !r.State.Active() {
			return nil // Wait reports it
		}
		if h := c.Health(); h != nil {
			switch h.Status {
			case container.Healthy:
				return nil
			case container.Unhealthy:
				return sickness(r, h).Mark(fmt.Errorf("task: unhealthy container: %s", lastProbe(h)))
			}
			t.activity.Store(describeCheck(r, h, t.Activity()))
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// sickness tells from the last probe how a health check has failed.
func sickness(r record.Container, h *container.Health) reason.Code {
	if len(h.Log) == 0 {
		return reason.Unhealthy
	}
	return health.FailureOf(r.HealthCheck(), h.Log[len(h.Log)-1])
}

func lastProbe(h *container.Health) string {
	if len(h.Log) == 0 {
		return "no probe answered"
	}
	l := h.Log[len(h.Log)-1]
	return fmt.Sprintf("last probe exited with %d: %s", l.ExitCode, strings.TrimSpace(l.Output))
}
