package inspect

import (
	"context"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/stats"
)

// statsEvery is the distance of two measurements of a stream, docker's.
const statsEvery = time.Second

// ContainerStats measures a container: once, or every second until ctx is done or the container is removed. Of one that does not run
// the figures are zero.
func (in *Inspector) ContainerStats(ctx context.Context, ref string, stream, oneShot bool, emit func(container.StatsResponse) error) error {
	c, err := in.cfg.Containers.Find(ref)
	if err != nil {
		return err
	}
	last := stats.Read(c.Record())
	if oneShot || !stream && !c.Record().State.Active() {
		return emit(last)
	}
	tick := time.NewTicker(statsEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		if _, _, removed, _ := c.Watch(); removed {
			return nil
		}
		now := stats.Read(c.Record())
		now.PreRead, now.PreCPUStats = last.Read, last.CPUStats
		if err := emit(now); err != nil || !stream {
			return err
		}
		last = now
	}
}
