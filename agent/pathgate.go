package agent

import (
	"context"
	"slices"
	"time"

	"skein/manager/api"
	"skein/runtime/backoff"
)

// The managers stop an old task when its successor is prepared or runs, and they need some seconds to learn of a blocked tunnel. So a
// task reports neither state while its node has just lost its path to the nodes on which the service runs.

const (
	// judgedWithin bounds that wait. If the leader has blamed no node by then, only the pings are lost.
	judgedWithin = 30 * time.Second
	maxWitnesses = 3
)

// Prepare makes the container, then waits for a path to the service's other tasks.
func (c *gatedController) Prepare(ctx context.Context) error {
	if err := c.Controller.Prepare(ctx); err != nil {
		return err
	}
	return c.awaitPath(ctx)
}

// Ready waits until the container can serve, then for a path to the service's other tasks.
func (c *gatedController) Ready(ctx context.Context) (note string, err error) {
	if note, err = c.Controller.Ready(ctx); err != nil {
		return note, err
	}
	return note, c.awaitPath(ctx)
}

// awaitPath takes one round trip on a sound node. It fails only when ctx ends.
func (c *gatedController) awaitPath(ctx context.Context) error {
	if c.newlySilent == nil {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, judgedWithin)
	defer cancel()
	pauses := backoff.Doubling{First: 10 * time.Millisecond, Max: 250 * time.Millisecond}
	for {
		tables, _ := c.tables.current()
		nodes := witnesses(tables, c.a)
		if len(nodes) == 0 || !c.newlySilent(bounded, nodes, judgedWithin) {
			return ctx.Err()
		}
		if backoff.Sleep(bounded, pauses.Next()) != nil {
			return ctx.Err()
		}
	}
}

// witnesses returns a few other nodes on which the task's service is in rotation. It returns none once the leader knows that this node
// is cut off, since the orchestrator then protects the old task.
func witnesses(tables Tables, a *api.Assignment) []uint32 {
	own := []Table{tables.Mesh}
	for _, attachment := range a.Attachments {
		own = append(own, tables.Networks[attachment.NetworkId])
	}
	var nodes []uint32
	for _, table := range own {
		if self := table.Endpoints.Get(a.TaskId); self == nil || self.CutOff {
			continue
		}
		for e := range table.Endpoints.Values() {
			serves := e.ServiceId == a.ServiceId && e.State == "ready" && !e.CutOff
			if !serves || e.NodeIndex == tables.NodeIndex || slices.Contains(nodes, e.NodeIndex) {
				continue
			}
			nodes = append(nodes, e.NodeIndex)
			if len(nodes) == maxWitnesses {
				return nodes
			}
		}
	}
	return nodes
}
