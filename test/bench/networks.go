package main

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
)

// Both sizes make as many calls. One pass over 30 networks ends before the garbage collection and the comparison that it causes, and would
// seem cheaper than it is.
const (
	inspections    = 3000
	networkChanges = 300
)

// series is a call that is repeated, with 0 to calls-1.
type series struct {
	name  string
	calls int
	call  func(i int) error
}

func (b *bench) growNetworks(ctx context.Context, times int) (costs []cost, err error) {
	api, n := b.apis[0], 30*times
	name := func(i int) string { return fmt.Sprint("n", i) }
	create := series{"network create, all", n, func(i int) error {
		subnet := netip.PrefixFrom(netip.AddrFrom4([4]byte{172, byte(24 + i>>8), byte(i), 0}), 24)
		return errOf(api.NetworkCreate(ctx, name(i), client.NetworkCreateOptions{IPAM: &network.IPAM{Config: []network.IPAMConfig{{Subnet: subnet}}}}))
	}}
	remove := series{"network rm, all", n, func(i int) error { return errOf(api.NetworkRemove(ctx, name(i), client.NetworkRemoveOptions{})) }}
	if costs, err = b.meanCosts(networkChanges/n, create, remove); err != nil {
		return nil, err
	}
	if err := repeat(n, create.call); err != nil {
		return nil, err
	}
	for _, s := range []series{
		{"run -d, all", n, func(i int) error {
			_, err := api.ContainerCreate(ctx, client.ContainerCreateOptions{Name: name(i), Config: &container.Config{Image: b.image("v1")},
				HostConfig: &container.HostConfig{NetworkMode: container.NetworkMode(name(i)), Binds: []string{name(i) + ":/data"}}})
			if err != nil {
				return err
			}
			return errOf(api.ContainerStart(ctx, name(i), client.ContainerStartOptions{}))
		}},
		{"network inspect, all", inspections, func(i int) error { return errOf(api.NetworkInspect(ctx, name(i%n), client.NetworkInspectOptions{})) }},
		{"volume ls --filter dangling, 10 times", 10, func(int) error {
			return errOf(api.VolumeList(ctx, client.VolumeListOptions{Filters: client.Filters{}.Add("dangling", "true")}))
		}},
		{"volume prune, 10 times", 10, func(int) error { return errOf(api.VolumePrune(ctx, client.VolumePruneOptions{All: true})) }},
		{"system df, 10 times", 10, func(int) error {
			return errOf(api.DiskUsage(ctx, client.DiskUsageOptions{Containers: true, Images: true, Volumes: true}))
		}},
		{"rm -f, all", n, func(i int) error { return b.removeAll(ctx, []string{name(i)}) }},
	} {
		if s.calls == inspections { // or the comparison after the starts would count
			time.Sleep(settleTime)
		}
		c, err := b.costOf(s.name, func() error { return repeat(s.calls, s.call) })
		if err != nil {
			return nil, err
		}
		if s.calls == inspections {
			c = c.per(inspections / n)
		}
		costs = append(costs, c)
	}
	return costs, nil
}

// meanCosts takes the steps in turns, and returns the mean cost of each in a round.
func (b *bench) meanCosts(rounds int, steps ...series) ([]cost, error) {
	means := make([]cost, len(steps))
	for range rounds {
		for i, s := range steps {
			c, err := b.costOf(s.name, func() error { return repeat(s.calls, s.call) })
			if err != nil {
				return nil, err
			}
			c, sum := c.per(rounds), means[i]
			means[i] = cost{name: s.name, cpu: sum.cpu + c.cpu, wall: sum.wall + c.wall, kernel: sum.kernel + c.kernel/float64(rounds)}
		}
	}
	return means, nil
}
