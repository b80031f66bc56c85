package engine

import (
	"context"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/runtime/errkind"
)

// ContainerHold pauses a container for work of this daemon. The pause ends with release, or with the daemon. Release fails if the container
// has not stood still all the time.
func (e *Engine) ContainerHold(ctx context.Context, ref string) (release func() error, err error) {
	c, err := e.containers.Find(ref)
	if err != nil {
		return nil, err
	}
	hold := func(ctx context.Context, id string) error {
		// An older supervisor makes a plain pause of it, which the next daemon ends by this note.
		e.updateAnyway(c, func(r *record.Container) { r.State.Held = true })
		return e.cfg.Supervisor.Hold(ctx, id)
	}
	if err := e.freeze(ctx, c.Record().ID, container.StateRunning, container.StatePaused, hold, events.ActionPause); err != nil {
		return nil, err
	}
	return func() error { return releaseHold(context.WithoutCancel(ctx), e, c) }, nil
}

func releaseHold(ctx context.Context, e *Engine, c *containers.Entry) error {
	c.Op.Lock()
	defer c.Op.Unlock()
	r := c.Record()
	early := errkind.Conflict("container %s was unpaused or stopped meanwhile", r.Name)
	if r.State.Status != container.StatePaused || !r.State.Held {
		return early
	}
	resumed := e.cfg.Supervisor.Resume(ctx, r.ID)
	if cerrdefs.IsFailedPrecondition(resumed) { // a supervisor that starts ends the holds that it finds
		resumed = early
	} else if resumed != nil {
		return resumed
	}
	e.updateAnyway(c, func(r *record.Container) {
		r.State.Held = false
		if r.State.Status == container.StatePaused {
			r.State.Status = container.StateRunning
		}
	})
	e.Bus.EmitContainer(r, events.ActionUnPause, nil)
	return resumed
}
