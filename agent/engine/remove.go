package engine

import (
	"context"
	"errors"
	"fmt"
	"os"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"golang.org/x/sys/unix"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/containers"
	"skein/agent/engine/networking"
	"skein/agent/engine/record"
	"skein/runtime/errkind"
)

// ContainerRemove deletes a container; force kills it first.
func (e *Engine) ContainerRemove(ctx context.Context, ref string, force, volumes bool) error {
	c, err := e.containers.Find(ref)
	if err != nil {
		return err
	}
	if force { // not behind a stop that waits, perhaps for ever
		if err := e.killNow(ctx, c); err != nil {
			return err
		}
	}
	if err := c.Acquire(); err != nil {
		return err
	}
	defer e.Volumes.ReportFirstFiles(ctx, c.Record()) // after the unlock
	defer c.Op.Unlock()
	return e.remove(ctx, c, removal{force: force, volumes: volumes})
}

// killNow ends a running container without waiting for its other operations.
func (e *Engine) killNow(ctx context.Context, c *containers.Entry) error {
	r, _, removed, _ := c.Watch()
	if removed || !r.State.Active() {
		return nil
	}
	e.markStopped(c)
	if err := e.signal(ctx, c, unix.SIGKILL); err != nil {
		return err
	}
	if r.State.Status == container.StatePaused {
		return e.thaw(ctx, c)
	}
	return nil
}

// removal says how a container is removed.
type removal struct {
	force   bool // kill it first
	volumes bool // and its anonymous volumes
}

// remove deletes everything of the container; its record goes last, so that a crash leaves something to mend. The caller holds c.Op.
func (e *Engine) remove(ctx context.Context, c *containers.Entry, o removal) error {
	r, _, removed, _ := c.Watch()
	if removed {
		return nil
	}
	if r.State.Status == container.StateRestarting && !o.force {
		return errkind.Conflict("cannot remove container %q: container is restarting: stop the container before removing or force remove", "/"+r.Name)
	}
	if r.State.Active() {
		if !o.force {
			return errkind.Conflict("cannot remove container %q: container is %s: stop the container before removing or force remove", "/"+r.Name, r.State.Status)
		}
		e.markStopped(c)
		if err := e.stop(ctx, c, stopRequest{StopOptions: dockerapi.StopOptions{Timeout: new(0)}}); err != nil {
			return err
		}
	}
	ctx = context.WithoutCancel(ctx) // once begun, a removal is finished
	if err := e.release(ctx, c); err != nil {
		return err
	}
	if err := e.cfg.Secrets.Remove(r.Task); err != nil {
		return fmt.Errorf("remove container %s: secrets: %w", r.Name, err)
	}
	if err := e.deleteStored(ctx, c); err != nil {
		return fmt.Errorf("remove container %s: %w", r.Name, err)
	}
	e.work.Go(func() { // without its record the directory is nobody's; what a crash leaves of it goes at the next start
		e.logShipper.Drain(r.ID)
		if err := os.RemoveAll(e.containers.Dir(r.ID)); err != nil {
			e.log.Error("remove the files of a container", "container", r.Name, "err", err)
		}
	})
	e.containers.Remove(c)
	if r.Attached {
		e.Attachments.Changed()
	}
	e.execs.Forget(r.ID)
	if o.volumes {
		e.Volumes.RemoveAnonymous(r)
	}
	c.MarkRemoved()
	e.Bus.EmitContainer(r, events.ActionDestroy, nil)
	return nil
}

// clean removes what the last run left in the runtime and the network, and records that. Idempotent; nothing happens while the container
// runs. The caller holds c.Op.
func (e *Engine) clean(ctx context.Context, c *containers.Entry) error {
	r := c.Record()
	if r.State.Active() || r.State.Clean {
		return nil
	}
	if err := e.release(ctx, c); err != nil {
		return err
	}
	if r.Attached {
		defer e.Attachments.Changed()
	}
	e.updateAnyway(c, func(r *record.Container) {
		r.State.Clean = true
		networking.ClearAddresses(r)
	})
	return nil
}

// release is clean without its record, for a container whose record goes next.
func (e *Engine) release(ctx context.Context, c *containers.Entry) error {
	r := c.Record()
	if r.State.Active() || r.State.Clean {
		return nil
	}
	err := e.cfg.Supervisor.Delete(ctx, r.ID)
	if cerrdefs.IsFailedPrecondition(err) {
		// It runs although its record says no: the answer to its start was lost. Nobody asked for this run, so it is ended; who removes
		// tries again.
		err = errors.Join(err, e.cfg.Supervisor.Signal(ctx, r.ID, int(unix.SIGKILL)))
	}
	if err != nil && !cerrdefs.IsNotFound(err) {
		return fmt.Errorf("clean up container %s: %w", r.Name, err)
	}
	if err := e.Networks.TearDown(ctx, c); err != nil {
		return fmt.Errorf("clean up container %s: network: %w", r.Name, err)
	}
	e.Volumes.Release(c)
	return nil
}
