package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"

	"skein/runtime/cgroup"
	"skein/test/lib/overload"
)

// This file has visitors who each upload many photos over one connection of HTTP/2, to a node of 1 GB.

const (
	photoNodeMemory = 1_000_000_000
	photoBytes      = 4_000_000
	photosEach      = 20
	photoVisitors   = 10
	photoCrowd      = 100 // their windows add up to twice the node's memory
)

func (b *bench) overloadPhotos(ctx context.Context) (err error) {
	if packagesOf(overload.Gunicorn) == "" {
		fmt.Println(`  left out: it needs gunicorn, so run ". test/setup apps" first`)
		return nil
	}

	var nodes []*bench
	var plainSites []overload.Site
	for i, version := range b.compared() {
		node := b.with(version)
		node.opts.name += fmt.Sprint(i)
		defer func() { err = errors.Join(err, node.down()) }()
		if err := node.upForPhotos(ctx); err != nil {
			return fmt.Errorf("with %s: %w", version, err)
		}

		nodes = append(nodes, node)
		plainSites = append(plainSites, node.newPhotoSite("single", 0))
	}

	return b.withOwnShare(func() error {
		if err := whileDeployed(ctx, plainSites, func() error { return b.timeSinglePhotos(ctx, plainSites) }); err != nil {
			return err
		}
		return nodes[0].playPhotoCases(ctx)
	})
}

// upForPhotos restarts the node under its cap, because a daemon reads the size of its memory once.
func (b *bench) upForPhotos(ctx context.Context) error {
	if err := b.up(ctx, 1, 0); err != nil {
		return err
	}
	node := b.Nodes[0]

	host, err := cgroup.Probe()
	if err != nil {
		return err
	}
	group, err := host.OpenPath(filepath.Dir(b.Group(node))) // the node's own goes with the restart
	if err != nil {
		return err
	}
	limit := int64(photoNodeMemory)
	if err := group.Update(&specs.LinuxResources{Memory: &specs.LinuxMemory{Limit: &limit, Swap: &limit}}); err != nil {
		return err
	}

	if err := b.Kill(node); err != nil {
		return err
	}
	if err := b.Start(ctx, node); err != nil {
		return err
	}
	return b.provideServers(ctx, overload.Gunicorn)
}

func (b *bench) newPhotoSite(name string, maxConcurrency int) overload.Site {
	site := b.newSite(name, overload.Gunicorn, 1)
	site.Replicas = 1
	site.RequestTime = 50 * time.Millisecond
	site.MaxConcurrency = maxConcurrency
	return site
}

// timeSinglePhotos has the builds take turns, so that whatever else the machine does slows both alike.
func (b *bench) timeSinglePhotos(ctx context.Context, sites []overload.Site) error {
	photo := make([]byte, photoBytes)
	times := make([][]time.Duration, len(sites))
	for round := range max(b.opts.rounds, 1) {
		for turn := range sites {
			i := (round + turn) % len(sites)
			visit := sites[i].UploadAtOnce(ctx, photo, 1)[0]
			if !visit.IsServed() {
				return fmt.Errorf("a single upload failed: %s", visit)
			}
			times[i] = append(times[i], visit.Took)
		}
	}

	for i, version := range b.compared() {
		fmt.Printf("  a single upload with %s: median %.1f ms\n", version, middle(times[i]).Seconds()*1000)
	}
	return nil
}

func (b *bench) playPhotoCases(ctx context.Context) error {
	recipe := b.newPhotoSite("recipe", siteWorkers)
	recipe.BufferUploads = true
	sites := []overload.Site{recipe, b.newPhotoSite("no-options", 0), b.newPhotoSite("limit-only", siteWorkers)}

	return whileDeployed(ctx, sites, func() error {
		for _, visitors := range []int{photoVisitors, photoCrowd} {
			for _, site := range sites {
				before := readMachineTime()
				printFigures(fmt.Sprintf("%s, %d visitors", site.Name, visitors), b.playPhotos(ctx, site, visitors))
				printMachineLoad(before)

				if resident, _ := memory(b.Nodes[0].PID); resident == 0 {
					return errors.New("the daemon has died, probably for lack of memory")
				}
			}
		}
		return nil
	})
}

func (b *bench) playPhotos(ctx context.Context, site overload.Site, visitors int) []figure {
	finish := site.StartVisitors(ctx, overload.Steady(0.1), overload.Patience)
	stopWatching := watchPeak(ctx, func() int64 {
		resident, _ := memory(b.Nodes[0].PID)
		return resident
	})

	photo := make([]byte, photoBytes)
	byVisitor := make([]overload.Visits, visitors)
	var running sync.WaitGroup
	for i := range byVisitor {
		running.Go(func() { byVisitor[i] = site.UploadAtOnce(ctx, photo, photosEach) })
	}
	running.Wait()

	uploads := slices.Concat(byVisitor...)
	peak := figure{text: "the daemon's resident memory: " + mib(stopWatching())}
	pages := noFailures("pages", finish(0))
	if visitors == photoVisitors {
		return []figure{noFailures("uploads", uploads), pages, peak}
	}

	withStatus := uploads.Count(overload.Visit.IsServed) + uploads.Count(overload.Visit.IsShed)
	return []figure{{"uploads: " + describeVisits(uploads), "200, or 503 with Retry-After", withStatus == len(uploads)}, {text: pages.text}, peak}
}
