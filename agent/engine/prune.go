package engine

import (
	"context"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/prune"
	"skein/runtime/errkind"
)

// ContainerPrune removes containers that do not run, but for tasks.
func (e *Engine) ContainerPrune(ctx context.Context, f dockerapi.Filters) (container.PruneReport, error) {
	rep := container.PruneReport{}
	for k := range f {
		if k != "label" && k != "label!" && k != "until" {
			return rep, errkind.Invalid("invalid filter '%s'", k)
		}
	}
	p, err := prune.Parse(f)
	if err != nil {
		return rep, err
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
