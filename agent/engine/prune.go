package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/go-digest"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/prune"
	"skein/agent/engine/record"
	"skein/agent/engine/snapshots"
	"skein/manager/api"
	"skein/runtime/errkind"
)

// ContainerPrune removes containers that do not run, but for tasks. With api.FilterEndedTasks it frees the layers of ended tasks instead.
func (e *Engine) ContainerPrune(ctx context.Context, f dockerapi.Filters) (container.PruneReport, error) {
	rep := container.PruneReport{}
	for k := range f {
		if !slices.Contains([]string{"label", "label!", "until", api.FilterEndedTasks}, k) {
			return rep, errkind.Invalid("invalid filter '%s'", k)
		}
	}
	p, err := prune.Parse(f)
	if err != nil {
		return rep, err
	}

	if slices.Contains(f[api.FilterEndedTasks], "true") {
		freed, err := e.freeEndedTasks(ctx, p, func() bool { return false })
		return container.PruneReport{SpaceReclaimed: uint64(freed)}, err
	}

	for _, c := range e.containers.All() {
		r := c.Record()
		if r.State.Active() || r.State.Status == container.StateRestarting || r.Task != "" || p.Keeps(r.Config.Labels, r.Created) {
			continue
		}
		size := e.inspector.SizeRw(ctx, r)
		if err := e.ContainerRemove(ctx, r.ID, false, false); err != nil {
			if cerrdefs.IsConflict(err) || cerrdefs.IsNotFound(err) {
				continue // started or removed meanwhile
			}
			return rep, err
		}
		rep.ContainersDeleted = append(rep.ContainersDeleted, r.ID)
		rep.SpaceReclaimed += uint64(size)
	}
	return rep, nil
}

// FreeEndedTasks empties the writable layers of ended tasks, the oldest first, until that is enough. The containers stay, with their logs and volumes.
func (e *Engine) FreeEndedTasks(ctx context.Context, isEnough func() bool) (freedBytes int64, _ error) {
	return e.freeEndedTasks(ctx, prune.Filter{}, isEnough)
}

func (e *Engine) freeEndedTasks(ctx context.Context, filter prune.Filter, isEnough func() bool) (freedBytes int64, errs error) {
	for _, r := range e.endedTasks() {
		if ctx.Err() != nil || isEnough() {
			break
		}
		if r.State.LayerFreed || filter.Keeps(r.Config.Labels, r.Created) {
			continue
		}
		freed, err := e.freeLayer(ctx, r.ID)
		freedBytes += freed
		errs = errors.Join(errs, err)
	}
	return freedBytes, errs
}

func (e *Engine) endedTasks() []record.Container {
	var records []record.Container
	for _, c := range e.containers.All() {
		records = append(records, c.Record())
	}
	return prune.EndedTasks(records)
}

// ReleaseImage lets an image go that ended tasks ran or mounted. They lose their files, as by FreeEndedTasks. Their containers stay,
// with their logs and their hold on volumes.
func (e *Engine) ReleaseImage(ctx context.Context, id digest.Digest) (errs error) {
	for _, r := range e.endedTasks() {
		if snapshots.Uses(ctx, e.cfg.Images, r, id) {
			errs = errors.Join(errs, e.removeSnapshots(ctx, r.ID))
		}
	}
	return errs
}

func (e *Engine) removeSnapshots(ctx context.Context, id string) error {
	c, err := e.containers.Acquire(id)
	if err != nil {
		return nil // It was removed meanwhile.
	}
	defer c.Op.Unlock()

	r := c.Record()
	if r.State.Status != container.StateExited {
		return nil // Somebody has started it by hand.
	}
	return snapshots.Remove(ctx, e.cfg.Images, r)
}

func (e *Engine) freeLayer(ctx context.Context, id string) (freedBytes int64, _ error) {
	c, err := e.containers.Acquire(id)
	if err != nil {
		return 0, nil // It was removed meanwhile.
	}
	defer c.Op.Unlock()

	r := c.Record()
	if r.State.Status != container.StateExited {
		return 0, nil // Somebody has started it by hand.
	}

	size := e.inspector.SizeRw(ctx, r)
	if err := snapshots.Empty(ctx, e.cfg.Images, r); err != nil {
		return 0, fmt.Errorf("free the writable layer of %s: %w", r.Name, err)
	}
	c.Note(func(r *record.Container) { r.State.LayerFreed = true })
	return size, nil
}
