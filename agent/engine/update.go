package engine

import (
	"context"
	"fmt"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/record"
	"skein/agent/engine/spec"
	"skein/runtime/errkind"
)

// ContainerUpdate changes limits and the restart policy; what is not named stays.
func (e *Engine) ContainerUpdate(ctx context.Context, ref string, req container.UpdateConfig) (container.UpdateResponse, error) {
	c, err := e.containers.Acquire(ref)
	if err != nil {
		return container.UpdateResponse{}, err
	}
	defer c.Op.Unlock()
	r := c.Record()
	hc := *r.HostConfig
	if req.RestartPolicy.Name != "" {
		if err := container.ValidateRestartPolicy(req.RestartPolicy); err != nil {
			return container.UpdateResponse{}, errkind.Invalid("%v", err)
		}
		if hc.AutoRemove && !req.RestartPolicy.IsNone() {
			return container.UpdateResponse{}, errkind.Conflict("Restart policy cannot be updated because AutoRemove is enabled for the container")
		}
		hc.RestartPolicy = req.RestartPolicy
	}
	if err := spec.MergeLimits(&hc.Resources, &req.Resources); err != nil {
		return container.UpdateResponse{}, err
	}
	warnings, err := e.node().Check(&hc)
	if err != nil {
		return container.UpdateResponse{}, err
	}
	if r.State.Active() {
		limits, err := spec.Limits(&hc.Resources)
		if err != nil {
			return container.UpdateResponse{}, err
		}
		err = e.cfg.Supervisor.Update(ctx, r.ID, limits)
		if err != nil && !cerrdefs.IsFailedPrecondition(err) && !cerrdefs.IsNotFound(err) { // else it has just ended: its next run has them
			//lint:ignore ST1005 the text is Docker's
			return container.UpdateResponse{}, fmt.Errorf("Cannot update container %s: %w", r.ID, err)
		}
	}
	if err := c.Update(func(r *record.Container) { r.HostConfig = &hc }); err != nil {
		return container.UpdateResponse{}, err
	}
	e.Bus.EmitContainer(c.Record(), events.ActionUpdate, nil)
	return container.UpdateResponse{Warnings: warnings}, nil
}

// ContainerRename changes the name.
func (e *Engine) ContainerRename(ctx context.Context, ref, name string) error {
	c, err := e.containers.Find(ref)
	if err != nil {
		return err
	}
	name = strings.TrimPrefix(name, "/")
	if !validName.MatchString(name) {
		return errkind.Invalid("Invalid container name (%s), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed", name)
	}
	if err := c.Acquire(); err != nil {
		return err
	}
	defer c.Op.Unlock()
	old := c.Record().Name
	if name == old {
		return errkind.Invalid("Renaming a container with the same name as its current name")
	}
	if err := e.containers.Rename(c, name); err != nil {
		return err
	}
	e.Bus.EmitContainer(c.Record(), events.ActionRename, map[string]string{"oldName": "/" + old})
	if err := e.Networks.Renamed(ctx, c, old); err != nil {
		return fmt.Errorf("container %s was renamed to %s, but DNS keeps the old name until it restarts: %w", old, name, err)
	}
	return nil
}
