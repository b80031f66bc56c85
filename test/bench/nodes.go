package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/dev"
)

// maxSiteTasks keeps the largest clusters within this machine's memory and time. Smaller ones have ten tasks a node.
const maxSiteTasks = 400

// sized is a cluster of one size.
type sized struct {
	*bench
	first map[string]time.Duration // the costs at the first size
}

// nodes runs a routed service on clusters of real daemons, and compares each with the first.
func (b *bench) nodes(ctx context.Context) error {
	first := map[string]time.Duration{}
	for text := range strings.SplitSeq(b.opts.nodes, ",") {
		n, _ := strconv.Atoi(text)
		if n < 4 {
			return fmt.Errorf("-nodes %q: want numbers from 4, with commas", text)
		}
		c, began := sized{&bench{opts: b.opts, dir: b.dir}, first}, time.Now()
		err := c.up(ctx, 3, n-3)
		if err == nil {
			fmt.Printf("  %d nodes have joined after %.1f s\n", n, time.Since(began).Seconds())
			err = c.run(ctx, uint64(n))
		}
		if err := errors.Join(err, c.down()); err != nil {
			return err
		}
	}
	return nil
}

func (c sized) run(ctx context.Context, n uint64) (err error) {
	tasks := min(10*n, maxSiteTasks)
	living, doomed := c.Nodes[:n-max(1, n/10)], c.Nodes[n-max(1, n/10):]
	defer c.countDown(ctx, living)
	reportUnfit := c.watchFitness(ctx)
	defer func() { err = errors.Join(err, reportUnfit()) }()
	visited := func(f func() error) func() error {
		return func() error {
			requests, err := underTraffic(living, f)
			fmt.Println("    during the next:", requests)
			return err
		}
	}
	command := func(args ...string) func() error {
		return func() error {
			if _, err := timed(c.cli(ctx, args...)); err != nil { // a finding costs the same
				fmt.Printf("    %.500v\n", err)
			}
			return nil
		}
	}
	for _, s := range []struct {
		name, unit string
		units      uint64
		f          func() error
	}{
		{"idle", "a node and second", 5 * n, func() error { time.Sleep(5 * time.Second); return nil }},
		{"pull", "a node", n, func() error {
			return c.createSite(ctx, n, func(s *swarm.ServiceSpec) { s.UpdateConfig.Parallelism = tasks / 10 })
		}},
		{"scale", "a task", tasks - n, func() error {
			if err := c.change(ctx, "page", func(s *swarm.ServiceSpec) { s.Mode.Replicated.Replicas = &tasks }); err != nil {
				return err
			}
			return c.awaitSite(ctx, tasks)
		}},
		{"update", "a task", tasks, visited(func() error { return c.rollSite(ctx) })},
		{"doctor", "in all", 1, command("doctor")},
		{"net-check", "in all", 1, command("net", "check")},
		{"failover", "a lost node", uint64(len(doomed)), visited(func() error { return c.lose(ctx, doomed, tasks) })},
	} {
		c.settle()
		stop, err := c.record(fmt.Sprint(s.name, n))
		if err != nil {
			return err
		}
		before, began := c.cpu(), time.Now()
		err = s.f()
		cost, took := (c.cpu()-before)/time.Duration(s.units), time.Since(began)
		if stop(); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		if c.first[s.name] == 0 {
			c.first[s.name] = cost
		}
		fmt.Printf("    %-10s %6.2f s  CPU %10s %-18s %5.2f ×\n", s.name, took.Seconds(), ms(cost), s.unit, ratio(cost, c.first[s.name]))
	}
	return nil
}

// settle waits for the work of the step before to end, such as the removal of containers, but not for long.
func (c sized) settle() {
	const look = 500 * time.Millisecond
	for range 20 {
		before := c.cpu()
		if time.Sleep(look); c.cpu()-before < look {
			return
		}
	}
}

// lose kills nodes, and returns when their tasks run on others.
func (c sized) lose(ctx context.Context, doomed []*dev.Node, tasks uint64) error {
	there := client.Filters{}.Add("desired-state", "running")
	for _, n := range doomed {
		if err := c.Kill(n); err != nil {
			return err
		}
		there.Add("node", c.hostname(n))
	}
	err := c.until(ctx, func() error {
		left, err := c.apis[0].TaskList(ctx, client.TaskListOptions{Filters: there})
		if len(left.Items) > 0 {
			err = fmt.Errorf("%d tasks are on dead nodes", len(left.Items))
		}
		return err
	})
	return errors.Join(err, c.awaitSite(ctx, tasks))
}

// countDown reads the managers' logs, since a node that was called down is soon ready again.
func (c sized) countDown(ctx context.Context, living []*dev.Node) {
	var downs []string
	terms := 0
	for _, n := range c.Nodes[:3] {
		text, _ := os.ReadFile(filepath.Join(filepath.Dir(n.StateDir), "daemon.log"))
		terms += strings.Count(string(text), "msg=leading ")
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, "node is down") {
				downs = append(downs, line)
			}
		}
	}
	wrongly := 0
	for i, n := range living {
		info, err := c.apis[i].Info(ctx, client.InfoOptions{})
		if err != nil {
			fmt.Printf("    %s: %v\n", n.Name, err)
		} else if at := slices.IndexFunc(downs, func(line string) bool { return strings.Contains(line, info.Info.Swarm.NodeID) }); at >= 0 {
			fmt.Printf("    %s: %s", n.Name, downs[at])
			wrongly++
		}
	}
	fmt.Printf("    leaders: %d; nodes were called down %d times; living ones among them: %d\n", terms, len(downs), wrongly)
}
