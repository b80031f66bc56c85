package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

// rolloutCheck is the health check of the app that rollouts deploys.
const rolloutCheck = "interval: 2s"

// timings are wall times by what was measured.
type timings struct {
	names []string // in the order of their first measurement
	walls map[string][]time.Duration
}

func (t *timings) add(name string, wall time.Duration) {
	if t.walls == nil {
		t.walls = map[string][]time.Duration{}
	}
	if t.walls[name] == nil {
		t.names = append(t.names, name)
	}
	t.walls[name] = append(t.walls[name], wall)
}

// report prints a row, and keeps its times for a comparison.
func (b *bench) report(name string, walls []time.Duration, cpu time.Duration) {
	row(name, walls, cpu)
	if b.timings == nil {
		return
	}
	for _, wall := range walls {
		b.timings.add(name, wall)
	}
}

// rollouts measures scaling, updates and deploys, in turns with the build that -old names.
func (b *bench) rollouts(ctx context.Context) error {
	return b.compareTimings(ctx, (*bench).rolloutTurn)
}

// compareTimings gives each build its turns, and prints the medians of what they report. Each turn has a new cluster.
func (b *bench) compareTimings(ctx context.Context, turn func(*bench, context.Context) error) error {
	passes := 2
	if b.opts.passes > 0 {
		passes = b.opts.passes
	}
	results := make([]timings, len(b.compared()))
	for pass := range passes {
		err := b.inTurns(pass, func(c *bench, v build) error {
			fmt.Printf(" pass %d with %s\n", pass+1, v)
			c.timings = &results[v]
			return turn(c, ctx)
		})
		if err != nil {
			return err
		}
	}
	if b.opts.old == "" {
		return nil
	}
	fmt.Printf("\n  %-46s %12s %12s %6s\n", "medians", "this build", "old", "ratio")
	for _, name := range results[0].names {
		now, old := middle(results[0].walls[name]), middle(results[1].walls[name])
		fmt.Printf("  %-46s %12s %12s %6.2f\n", name, ms(now), ms(old), ratio(now, old))
	}
	return nil
}

func (b *bench) rolloutTurn(ctx context.Context) error {
	if err := b.up(ctx, 3, 0); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{b.scale, b.update, b.updateCommand} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	s, err := b.newShop()
	if err != nil {
		return err
	}
	defer os.RemoveAll(s.folder)
	if err := s.loop(ctx, nil, rolloutCheck, 2); err != nil {
		return err
	}
	return s.rollingDeploy(ctx)
}

// updateCommand measures "skein service update" until it returns.
func (b *bench) updateCommand(ctx context.Context) error {
	if err := b.create(ctx, "roll", 10, swarm.UpdateOrderStartFirst); err != nil {
		return err
	}
	if err := b.await(ctx, "roll", b.image("v1"), 10); err != nil {
		return err
	}
	var walls []time.Duration
	for range 3 {
		took, err := timed(b.cli(ctx, "service", "update", "--force", "roll"))
		if err != nil {
			return err
		}
		walls = append(walls, took)
	}
	b.report("skein service update of 10, until it returns", walls, 0)
	return b.remove(ctx, "roll")
}

// rollingDeploy measures a deploy that replaces ten replicas, until its verdict.
func (s *shop) rollingDeploy(ctx context.Context) error {
	var walls []time.Duration
	for range 2 {
		if err := s.edit(shopRoute, rolloutCheck, "replicas: 10"); err != nil {
			return err
		}
		took, err := s.deploy(ctx)
		if err != nil {
			return err
		}
		walls = append(walls, took)
	}
	s.report("skein deploy of 10, until the verdict", walls[1:], 0) // the first one scales up
	return nil
}
