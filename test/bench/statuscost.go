package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api"
)

const (
	statusStacks        = 50
	statusTarget target = 1.2
)

// statusCost compares the processor time of "status" and "status APP", in the client and the manager, with the build that -old names.
// Both clusters are up at once and take turns, so that whatever else the machine does slows both alike.
func (b *bench) statusCost(ctx context.Context) (err error) {
	if b.opts.old == "" {
		fmt.Println("  left out: -old names no build to compare with")
		return nil
	}

	var clusters [2]*bench
	for _, v := range b.compared() {
		clusters[v] = b.with(v)
		clusters[v].opts.name += fmt.Sprint(int(v))
		defer func() { err = errors.Join(err, clusters[v].down()) }()
		if err := clusters[v].upWithStacks(ctx); err != nil {
			return fmt.Errorf("with %s: %w", v, err)
		}
	}

	rounds := max(b.opts.rounds, 1)
	for _, args := range [][]string{{"status"}, {"status", "app0"}} {
		var inClient, inManager [2]time.Duration
		for round := range rounds {
			for turn := range clusters {
				v := (round + turn) % len(clusters)
				c := clusters[v]
				cmd := c.cli(ctx, args...)
				before := c.daemonCPU(c.Nodes[0])
				if _, err := timed(cmd); err != nil {
					return err
				}
				inManager[v] += (c.daemonCPU(c.Nodes[0]) - before) / time.Duration(rounds)
				inClient[v] += (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()) / time.Duration(rounds)
			}
		}
		statusTarget.printTimes(fmt.Sprint(args, " in all"), inClient[thisBuild]+inManager[thisBuild], inClient[oldBuild]+inManager[oldBuild])
		statusTarget.printTimes(fmt.Sprint(args, " in the manager"), inManager[thisBuild], inManager[oldBuild])
	}
	return nil
}

// upWithStacks gives each stack a stateless service and one with a volume. Both have one replica, so both need a forecast.
func (b *bench) upWithStacks(ctx context.Context) error {
	if err := b.up(ctx, 1, 2); err != nil {
		return err
	}

	for i := range statusStacks {
		stack := fmt.Sprint("app", i)
		data := mount.Mount{Type: mount.TypeVolume, Source: stack + "_data", Target: "/data"}
		for name, mounts := range map[string][]mount.Mount{"web": nil, "db": {data}} {
			spec := swarm.ServiceSpec{
				Annotations:  swarm.Annotations{Name: stack + "_" + name, Labels: map[string]string{api.StackLabel: stack}},
				TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: b.image("v1"), Mounts: mounts}},
			}
			if _, err := b.apis[0].ServiceCreate(ctx, client.ServiceCreateOptions{Spec: spec}); err != nil {
				return err
			}
		}
	}

	return b.until(ctx, func() error {
		list, err := b.apis[0].ServiceList(ctx, client.ServiceListOptions{Status: true})
		for _, s := range list.Items {
			if s.ServiceStatus.RunningTasks == 0 {
				return fmt.Errorf("service %s does not run", s.Spec.Name)
			}
		}
		return err
	})
}
