package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/dev"
	"skein/overlay/link"
	"skein/overlay/nft"
)

const trackedFlows = 100_000

// bystander measures what a rolling update costs a node that runs none of its tasks.
func (b *bench) bystander(ctx context.Context) error {
	return repeat(max(b.opts.passes, 1), func(pass int) error {
		return b.inTurns(pass, func(c *bench, v build) error {
			fmt.Printf(" %s\n", v)
			return c.bystanderTurn(ctx)
		})
	})
}

func (b *bench) bystanderTurn(ctx context.Context) error {
	if err := b.up(ctx, 3, 0); err != nil {
		return err
	}
	stopProfile, err := b.record("bystander")
	if err != nil {
		return err
	}
	defer stopProfile()
	node := b.Nodes[2]
	for _, ports := range [][]swarm.PortConfig{nil, {{TargetPort: 8080, PublishedPort: 8080}}} {
		err := b.createSite(ctx, 20, func(s *swarm.ServiceSpec) {
			s.TaskTemplate.Placement, s.EndpointSpec = &swarm.Placement{Constraints: []string{"node.hostname!=" + b.hostname(node)}}, &swarm.EndpointSpec{Ports: ports}
		})
		if err != nil {
			return err
		}
		group, costs := filepath.Join(b.group("cpuacct"), node.Name), [2][]time.Duration{}
		for round := range 6 {
			if err := track(node, round%2*trackedFlows); err != nil {
				return err
			}
			before := usage(group)
			if err := b.rollSite(ctx); err != nil {
				return err
			}
			costs[round%2] = append(costs[round%2], usage(group)-before)
		}
		none, many := middle(costs[0]), middle(costs[1])
		target(1.3).printTimes(fmt.Sprintf("CPU with a route and %d published ports, %d connections over none", len(ports), trackedFlows), many, none)
		if err := b.remove(ctx, "page"); err != nil {
			return err
		}
	}
	return track(node, 0)
}

// track leaves a node with so many tracked flows of UDP on its own loopback. They last 30 s.
func track(node *dev.Node, flows int) error {
	ns, err := link.OpenNS("/run/netns/" + node.Namespace)
	if err != nil {
		return err
	}
	defer ns.Close()
	table, err := nft.NewSyncer(ns)
	if err != nil {
		return err
	}
	defer table.Close()
	const discard = 9
	if _, err := table.EndAnyFlows(func(f nft.Flow) bool { return f.Server.Port() == discard }); err != nil {
		return err
	}
	return ns.Do(func() error {
		c, err := net.ListenUDP("udp4", &net.UDPAddr{Port: discard})
		if err != nil {
			return err
		}
		defer c.Close()
		for i := range flows {
			if _, err := c.WriteToUDP(nil, &net.UDPAddr{IP: net.IPv4(127, byte(1+i>>16), byte(i>>8), byte(i)), Port: discard}); err != nil {
				return err
			}
		}
		text, err := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_count")
		if n, _ := strconv.Atoi(strings.TrimSpace(string(text))); err == nil && n < flows {
			err = fmt.Errorf("the node tracks %d flows of %d", n, flows)
		}
		return err
	})
}
