package inspect

import (
	"context"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/top"
	"skein/runtime/errkind"
)

// ContainerTop lists the container's processes as the host sees them, in the columns that options of ps choose.
func (in *Inspector) ContainerTop(_ context.Context, ref string, args []string) (container.TopResponse, error) {
	c, err := in.cfg.Containers.Find(ref)
	if err != nil {
		return container.TopResponse{}, err
	}
	r := c.Record()
	if !r.State.Active() {
		return container.TopResponse{}, errkind.Conflict("container %s is not running", r.ID)
	}
	columns, err := top.Parse(args)
	if err != nil {
		return container.TopResponse{}, err
	}
	out, err := columns.List(r.State.Pid)
	if err != nil {
		return container.TopResponse{}, errkind.Conflict("container %s is not running: %v", r.ID, err)
	}
	return out, nil
}
