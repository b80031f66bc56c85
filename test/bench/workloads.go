package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
)

// growEmpty measures a node without containers: first as a manager, then outside a cluster.
func (b *bench) growEmpty(ctx context.Context, _ int) ([]cost, error) {
	manager, err := b.longIdleCost()
	if err != nil {
		return nil, err
	}
	floor, err := plainTimer(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := b.apis[0].SwarmLeave(ctx, client.SwarmLeaveOptions{Force: true}); err != nil {
		return nil, err
	}
	alone, err := b.idleCost("idle 20 s, no cluster")
	return append(manager, floor, alone), err
}

func (b *bench) growRun(ctx context.Context, _ int) ([]cost, error) {
	costs, err := b.runCosts(ctx, "none", "bridge")
	if err != nil {
		return nil, err
	}
	floor, err := b.plainProgram(ctx)
	return append(costs, floor), err
}

// runCosts measures the mean of `run --rm` on each network.
func (b *bench) runCosts(ctx context.Context, networks ...string) (costs []cost, err error) {
	for _, name := range networks {
		run := func(int) error {
			_, err := b.runOnce(ctx, name, map[string][]time.Duration{})
			return err
		}
		if err := repeat(5, run); err != nil { // warm
			return nil, err
		}
		runs := b.runCount()
		c, err := b.costOf("run --rm, "+name, func() error { return repeat(runs, run) })
		if err != nil {
			return nil, err
		}
		costs = append(costs, c.per(runs))
	}
	return costs, nil
}

// runCount is enough to include the comparison of the network that they cause.
func (b *bench) runCount() int { return 10 * b.opts.rounds }

func (b *bench) growTasks(ctx context.Context, times int) ([]cost, error) {
	start, err := b.startCost(ctx, 1, b.opts.tasks*times)
	if err != nil {
		return nil, err
	}
	idle, err := b.longIdleCost()
	if err != nil {
		return nil, err
	}
	floor, err := b.floor(ctx, plainWork{}, plainWork{plainTasks, b.opts.tasks * times})
	return slices.Concat([]cost{start}, floor, idle), err
}

// growStarts goes on to a size at which the kernel's cost grows.
func (b *bench) growStarts(ctx context.Context, times int) ([]cost, error) {
	n := 3 * b.opts.tasks * times
	start, err := b.startCost(ctx, 1, n)
	if err != nil {
		return nil, err
	}
	floor, err := b.floor(ctx, plainWork{}, plainWork{plainTasks, n})
	return append([]cost{start}, floor...), err
}

// floor takes the cluster down and measures plain containers in its place. With -keep it does neither.
func (b *bench) floor(ctx context.Context, before, measured plainWork) ([]cost, error) {
	if b.opts.keep {
		return nil, nil
	}
	if err := b.down(); err != nil {
		return nil, err
	}
	time.Sleep(settleTime) // the kernel deletes namespaces and cgroups in the background
	floor, err := b.plainCost(ctx, before, measured)
	return []cost{floor}, err
}

func (b *bench) growServices(ctx context.Context, times int) ([]cost, error) {
	start, err := b.startCost(ctx, 50*times, 2)
	if err != nil {
		return nil, err
	}
	idle, err := b.longIdleCost()
	return append([]cost{start}, idle...), err
}

func (b *bench) startCost(ctx context.Context, services, replicas int) (cost, error) {
	if err := b.network(ctx); err != nil {
		return cost{}, err
	}
	start, err := b.costOf("start of a task", func() error {
		err := repeat(services, func(i int) error {
			return b.create(ctx, fmt.Sprint("s", i), uint64(replicas), swarm.UpdateOrderStopFirst)
		})
		if err != nil {
			return err
		}
		return b.awaitTasks(ctx, services*replicas)
	})
	return start.per(services * replicas), err
}

// awaitTasks waits until n tasks run. It asks for counts, and seldom: a list of all tasks would cost more than their start.
func (b *bench) awaitTasks(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, 10*waitTime)
	defer cancel()
	for running := 0; running < n; {
		time.Sleep(max(pollStep, time.Duration(n-running)*5*time.Millisecond))
		res, err := b.apis[0].ServiceList(ctx, client.ServiceListOptions{Status: true})
		if err != nil {
			return fmt.Errorf("%d of %d tasks run: %w", running, n, err)
		}
		running = 0
		for _, s := range res.Items {
			running += int(s.ServiceStatus.RunningTasks)
		}
	}
	return nil
}

func (b *bench) growBridge(ctx context.Context, times int) ([]cost, error) {
	if err := repeat(100*times, func(int) error { return errOf(b.sleeper(ctx, "bridge")) }); err != nil {
		return nil, err
	}
	time.Sleep(settleTime)
	costs, err := b.runCosts(ctx, "bridge")
	if err != nil {
		return nil, err
	}
	floor, err := b.floor(ctx, plainWork{plainSleepers, 100 * times}, plainWork{plainRuns, b.runCount()})
	return append(costs, floor...), err
}

// repeat calls f with 0 to n-1, until it fails.
func repeat(n int, f func(int) error) error {
	for i := range n {
		if err := f(i); err != nil {
			return err
		}
	}
	return nil
}

func errOf[T any](_ T, err error) error { return err }
