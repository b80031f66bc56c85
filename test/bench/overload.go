package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"skein/test/lib/overload"
)

// This file has what the steps overload-* share. Each plays its cases side by side, as stacks of one cluster.

// siteWorkers can be divided among one node and among three.
const siteWorkers = 3

var (
	appServers  = []overload.Server{overload.Gunicorn, overload.Puma, overload.Node}
	entryCounts = []int{1, 3}
)

// withServers returns a step that first brings the images of some servers to all nodes.
func withServers(run func(*bench, context.Context) error, servers ...overload.Server) func(*bench, context.Context) error {
	return func(b *bench, ctx context.Context) error {
		for _, server := range servers {
			if packagesOf(server) == "" {
				fmt.Printf("  left out: it needs %s, so run \". test/setup overload\" first\n", server)
				return nil
			}
		}

		if err := b.provideServers(ctx, servers...); err != nil {
			return err
		}
		return b.withOwnShare(func() error { return run(b, ctx) })
	}
}

// onOneNode gives a step a cluster of its own, which leaves more of the processors to its sites than the shared one does.
func onOneNode(run func(*bench, context.Context) error) func(*bench, context.Context) error {
	return func(b *bench, ctx context.Context) (err error) {
		node := b.with(thisBuild)
		node.opts.name += "1"
		defer func() { err = errors.Join(err, node.down()) }()

		if err := node.up(ctx, 1, 0); err != nil {
			return err
		}
		return run(node, ctx)
	}
}

func packagesOf(server overload.Server) string {
	switch server {
	case overload.Puma, overload.FPM:
		return os.Getenv("SKEIN_OVERLOAD_PACKAGES")
	case overload.Next:
		return os.Getenv("SKEIN_NEXT_PACKAGES")
	}
	return os.Getenv("SKEIN_APPS_PACKAGES")
}

func (b *bench) provideServers(ctx context.Context, servers ...overload.Server) error {
	if b.sites == nil {
		dir, err := os.MkdirTemp(b.dir, "overload-")
		if err != nil {
			return err
		}
		sources, err := b.addSources(ctx)
		if err != nil {
			return err
		}
		b.sites = &overload.Cluster{Binary: b.opts.binary, API: b.apis[0], Dir: dir, Sources: sources}
	}

	return allAtOnce(servers, func(_ int, server overload.Server) error {
		if _, err := b.apis[0].ImageInspect(ctx, "overload-"+string(server)); err == nil {
			return nil // an earlier step has built it
		}
		if err := b.sites.BuildImage(ctx, server, packagesOf(server)); err != nil {
			return err
		}
		if len(b.Nodes) == 1 || !slices.Contains(appServers, server) {
			return nil
		}

		// No measured start should include the transfer of an image.
		site := b.newSite("warm", server, 1)
		site.Replicas = len(b.Nodes)
		site.MaxConcurrency = 0
		return whileDeployed(ctx, []overload.Site{site}, func() error { return nil })
	})
}

// addSources adds addresses for visitors to the machine's device in the cluster's network. They go with the cluster.
func (b *bench) addSources(ctx context.Context) ([]net.IP, error) {
	// They lie above those of the nodes. At ten times a capacity of one page a second, each has up to three pages open, as a person may.
	const first, count = 201, 40

	var sources []net.IP
	for i := range count {
		source := net.IP(b.HostAddr().AsSlice())
		source[3] = byte(first + i)
		if _, err := timed(exec.CommandContext(ctx, "ip", "address", "add", source.String()+"/24", "dev", "skd-"+b.Name)); err != nil {
			return nil, err
		}
		sources = append(sources, source)
	}
	return sources, nil
}

// withOldCluster runs the build that -old names beside this one.
func (b *bench) withOldCluster(ctx context.Context, server overload.Server, run func(old *bench) error) (err error) {
	old := b.with(oldBuild)
	old.opts.name += "0"
	defer func() { err = errors.Join(err, old.down()) }()

	if err := old.up(ctx, len(b.Nodes), 0); err != nil {
		return err
	}
	if err := old.provideServers(ctx, server); err != nil {
		return err
	}
	return run(old)
}

// newSite has as many places as workers. Its visitors come through the first nodes.
func (b *bench) newSite(name string, server overload.Server, entries int) overload.Site {
	site := overload.Site{
		Cluster:        b.sites,
		Name:           fmt.Sprintf("%s-%s-via%d", name, server, entries),
		Server:         server,
		Replicas:       2,
		Workers:        siteWorkers,
		RequestTime:    500 * time.Millisecond,
		HealthCheck:    "interval: 10s, timeout: 5s",
		MaxConcurrency: siteWorkers / entries,
	}
	for _, node := range b.Nodes[:entries] {
		site.Entries = append(site.Entries, node.Address+":80")
	}
	return site
}

func allAtOnce[T any](items []T, do func(index int, item T) error) error {
	errs := make([]error, len(items))
	var running sync.WaitGroup
	for i, item := range items {
		running.Go(func() { errs[i] = do(i, item) })
	}
	running.Wait()
	return errors.Join(errs...)
}

// whileDeployed has all sites running before measure begins, so that their starts do not disturb it.
func whileDeployed(ctx context.Context, sites []overload.Site, measure func() error) error {
	err := allAtOnce(sites, func(_ int, site overload.Site) error {
		_, err := site.Deploy(ctx)
		return err
	})
	if err == nil {
		err = measure()
	}

	return errors.Join(err, allAtOnce(sites, func(_ int, site overload.Site) error { return site.Remove(ctx) }))
}

// figure is a line of the table.
type figure struct {
	text  string
	goal  string // empty if it is only reported
	isMet bool
}

// overloadCase is a site, and what is done to it.
type overloadCase struct {
	site overload.Site
	play func() ([]figure, error)
}

// playCases deploys the sites, plays all cases at once, also those that are deployed already, and prints their figures.
// A missed goal is no error. A case that fails, or cannot be deployed, does not stop the others.
func playCases(ctx context.Context, cases []overloadCase, deployed ...overloadCase) error {
	cases = slices.Clone(cases)
	deployErr := allAtOnce(cases, func(i int, c overloadCase) error {
		_, err := c.site.Deploy(ctx)
		if err != nil {
			cases[i].play = func() ([]figure, error) { return []figure{{err.Error(), "the site is deployed", false}}, nil }
		}
		return err
	})

	playErr := playDeployed(slices.Concat(cases, deployed))
	removeErr := allAtOnce(cases, func(_ int, c overloadCase) error { return c.site.Remove(ctx) })
	return errors.Join(deployErr, playErr, removeErr)
}

func playDeployed(cases []overloadCase) error {
	before := readMachineTime()
	figures := make([][]figure, len(cases))
	err := allAtOnce(cases, func(i int, c overloadCase) (err error) {
		figures[i], err = c.play()
		if err != nil {
			figures[i] = append(figures[i], figure{err.Error(), "the case runs to its end", false})
		}
		return err
	})

	for i, c := range cases {
		printFigures(c.site.Name, figures[i])
	}
	printMachineLoad(before)
	return err
}

func printFigures(name string, figures []figure) {
	fmt.Printf("  %s\n", name)
	for _, f := range figures {
		if f.goal == "" {
			fmt.Printf("    %-6s %s\n", "", f.text)
		} else {
			fmt.Printf("    %-6s %s (goal: %s)\n", metOrMissed(f.isMet), f.text, f.goal)
		}
	}
}

func printMachineLoad(before machineTime) {
	averages, _ := os.ReadFile("/proc/loadavg")
	lastMinute, _, _ := strings.Cut(string(averages), " ")
	fmt.Printf("  load average %s; %s\n", lastMinute, readMachineTime().since(before))
}

func describeVisits(visits overload.Visits) string {
	text := fmt.Sprintf("%s, slowest %.1f s", visits, visits.Slowest().Seconds())
	if lag := visits.Lag(); lag > time.Second {
		text += fmt.Sprintf(", sent up to %.1f s late", lag.Seconds())
	}
	return text
}

func noFailures(whose string, visits overload.Visits) figure {
	text := whose + ": " + describeVisits(visits)
	for _, visit := range visits {
		if !visit.IsServed() {
			text += "; first failure: " + visit.String()
			break
		}
	}
	return figure{text, "no failed request", visits.AreAllServed()}
}
