package engine

import (
	"context"
	"time"

	cerrdefs "github.com/containerd/errdefs"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/runtime"
	"skein/runtime/supervisor"
)

// leased implements lease.Machine.
type leased struct {
	containers *containers.Table
	supervisor runtime.Supervisor
}

func (leased) Uptime() time.Duration { return supervisor.Uptime() }

func (l leased) Writers() map[string][]string {
	all := map[string][]string{}
	for _, c := range l.containers.All() {
		r := c.Record()
		if names := volumeNames(r); len(names) > 0 && c.Mounts(names[0]) {
			all[r.ID] = names
		}
	}
	return all
}

func (l leased) EndAt(ctx context.Context, container string, uptime time.Duration) error {
	if err := l.supervisor.EndAt(ctx, container, uptime); !cerrdefs.IsNotFound(err) && !cerrdefs.IsFailedPrecondition(err) {
		return err
	}
	return nil
}

func volumeNames(r record.Container) (names []string) {
	for _, v := range r.Volumes {
		names = append(names, v.Name)
	}
	return names
}
