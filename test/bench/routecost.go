package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
)

// costBound is what a request may cost, as a multiple of the old build's.
const costBound = 1.03

// costLoads has a page load, since only a request with a browser's Accept is watched for a learned limit.
var costLoads = []load{
	{"HTTP GET of a page", "http", "--h1 -c32 -H accept:text/html"},
	loads[0],
	{"HTTP POST of 2 kB", "http", "--h1 -c32 -d body"},
}

// routeCost compares the daemon's processor time for a request with that of the build that -old names. Both clusters are up at
// once and take short turns, so that whatever else the machine does slows both alike.
func (b *bench) routeCost(ctx context.Context) (err error) {
	if b.opts.old == "" {
		fmt.Println("  left out: -old names no build to compare with")
		return nil
	}
	if !installed("h2load") {
		return nil
	}
	var builds [2]*bench
	for i, binary := range []string{b.opts.binary, b.opts.old} {
		builds[i] = &bench{opts: b.opts, dir: b.dir}
		builds[i].opts.binary = binary
		builds[i].opts.name += fmt.Sprint(i)
		defer func() { err = errors.Join(err, builds[i].down()) }()
		if err := builds[i].upWithFourPages(ctx); err != nil {
			return fmt.Errorf("with %s: %w", binary, err)
		}
	}

	if err := b.writePostBody(); err != nil {
		return err
	}
	for _, l := range costLoads {
		if !b.opts.cases.MatchString(l.name) {
			continue
		}
		if err := b.compareCost(ctx, builds, l); err != nil {
			return err
		}
	}
	return nil
}

// compareCost prints what one kind of request costs the new build and the old one.
func (b *bench) compareCost(ctx context.Context, builds [2]*bench, l load) error {
	var costs [2][]float64 // in microseconds
	var ratios []float64
	for round := range max(b.opts.rounds, 1) {
		for turn := range builds {
			i := (round + turn) % len(builds) // neither always goes first
			run := &proxyRun{"skein", map[string]int{"http": route.HTTPPort}, builds[i].Nodes[0].PID}
			_, cost, err := builds[i].proxyRound(ctx, run, l)
			if err != nil {
				return err
			}
			costs[i] = append(costs[i], cost.Seconds()*1e6)
		}
		ratios = append(ratios, costs[0][round]/costs[1][round])
	}

	slices.Sort(ratios)
	text := fmt.Sprintf("CPU a request: %.0f µs, and %.0f µs with the old build; ratio within a round: median %.3f, quartiles %.3f and %.3f",
		middle(costs[0]), middle(costs[1]), middle(ratios), ratios[len(ratios)/4], ratios[3*len(ratios)/4])
	printFigures(l.name, []figure{{text, fmt.Sprint("at most ", costBound), middle(ratios) <= costBound}})
	return nil
}

// upWithFourPages gives the proxy tasks to choose from and to compare. The second node only lends its cgroup to h2load.
func (b *bench) upWithFourPages(ctx context.Context) error {
	if err := b.up(ctx, 1, 1); err != nil {
		return err
	}
	return b.createSite(ctx, 4, func(s *swarm.ServiceSpec) {
		s.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{"node.hostname==" + b.hostname(b.Nodes[0])}}
	})
}
