package main

import (
	"context"
	"fmt"
	"time"

	"skein/test/lib/overload"
)

// This file has sites below their capacity, whose queue must refuse nobody.

const (
	coldStart = 15 * time.Second
	// coldWatched includes the moment at which the queue returns to its usual timeout, nine times the start later.
	coldWatched = 200 * time.Second
)

// bursts has a mean of 0.8.
func bursts(elapsed time.Duration) float64 {
	if elapsed%(10*time.Second) < 2*time.Second {
		return 2
	}
	return 0.5
}

func (b *bench) overloadBursts(ctx context.Context) error {
	var cases []overloadCase
	for _, entries := range entryCounts {
		for _, server := range appServers {
			site := b.newSite("bursts", server, entries)
			cases = append(cases, overloadCase{site, func() ([]figure, error) {
				finish := site.StartVisitors(ctx, bursts, overload.Patience)
				result, err := shipRelease(ctx, site, goodRelease)
				return []figure{noFailures("visitors", finish(time.Minute)), result.mustSucceed()}, err
			}})
		}
	}
	return playCases(ctx, cases)
}

func (b *bench) overloadCold(ctx context.Context) error {
	var cases []overloadCase
	for _, entries := range entryCounts {
		for _, server := range appServers {
			for _, percent := range []int{50, 80} {
				load := overload.Steady(float64(percent) / 100)
				cases = append(cases,
					fromZeroCase(ctx, b.newSite(fmt.Sprint("from-zero-load", percent), server, entries), load),
					stopFirstCase(ctx, b.newSite(fmt.Sprint("stop-first-load", percent), server, entries), load))
			}
		}
	}
	return playCases(ctx, cases)
}

func scalingToZero(site overload.Site) overload.Site {
	site.Replicas = 0
	site.StartTime = coldStart
	site.Extension = "autoscale: {min: 0, max: 1, concurrency: 2.25, cooldown: 10s}" // no second replica helps with the backlog
	return site
}

func fromZeroCase(ctx context.Context, site overload.Site, load overload.Load) overloadCase {
	site = scalingToZero(site)

	return overloadCase{site, func() ([]figure, error) {
		if err := awaitZeroReplicas(ctx, site); err != nil {
			return nil, fmt.Errorf("wait for %s to scale to zero: %w", site.Name, err)
		}

		finish := site.StartVisitors(ctx, load, overload.LongPatience)
		return []figure{noFailures("visitors", finish(coldWatched))}, nil
	}}
}

func awaitZeroReplicas(ctx context.Context, site overload.Site) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()

	for overload.Sleep(ctx, time.Second) == nil {
		if live, _, err := site.Tasks(ctx); err != nil || live == 0 {
			return err
		}
	}
	return ctx.Err()
}

func stopFirstCase(ctx context.Context, site overload.Site, load overload.Load) overloadCase {
	site.Replicas = 1
	site.StartTime = coldStart
	site.StopFirst = true

	return overloadCase{site, func() ([]figure, error) {
		finish := site.StartVisitors(ctx, load, overload.LongPatience)
		result, err := shipRelease(ctx, site, goodRelease)
		return []figure{noFailures("visitors", finish(trafficBeforeRelease+coldWatched)), result.mustSucceed()}, err
	}}
}
