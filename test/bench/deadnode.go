package main

import (
	"context"
	"fmt"
	"maps"
	"net"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/dev"
	"skein/manager/api/route"
	"skein/manager/api/setting"
)

const deadNodePort = 8088

// newClusterDefaults returns the labels that make a service of a development cluster behave as on new machines.
func (b *bench) newClusterDefaults() map[string]string {
	if b.opts.binary == b.opts.old { // It is taken for a release whose clusters began without a grace.
		return nil
	}
	return map[string]string{setting.DownGrace.Name: setting.DownGrace.Default}
}

// deadNode measures what a machine costs that dies without closing a connection, in turns with the build that -old names.
func (b *bench) deadNode(ctx context.Context) error {
	return b.compareTimings(ctx, (*bench).deadNodeTurn)
}

func (b *bench) deadNodeTurn(ctx context.Context) error {
	const replicas = 3

	if err := b.up(ctx, 1, replicas-1); err != nil {
		return err
	}

	var service string
	err := b.createSite(ctx, replicas, func(spec *swarm.ServiceSpec) {
		service = spec.Name
		maps.Copy(spec.Labels, b.newClusterDefaults())
		target := uint32(route.OfSpec(spec)[0].Port)
		spec.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{{TargetPort: target, PublishedPort: deadNodePort}}}
	})
	if err != nil {
		return err
	}

	victim := b.Nodes[replicas-1]
	info, err := b.apis[replicas-1].Info(ctx, client.InfoOptions{})
	if err != nil {
		return err
	}

	var moved, replaced time.Duration
	requests, err := underTraffic(b.Nodes[:1], func() error {
		if err := b.Cut(victim); err != nil {
			return err
		}

		died := time.Now()
		if err := b.Kill(victim); err != nil {
			return err
		}

		moved = lastLostConnection(b.Nodes[0]).Sub(died)
		err := b.until(ctx, func() error { return b.runElsewhere(ctx, service, replicas, info.Info.Swarm.NodeID) })
		replaced = time.Since(died)
		return err
	})
	if err != nil {
		return err
	}

	b.report("until traffic has moved", []time.Duration{moved}, 0)
	b.report("until its tasks are replaced", []time.Duration{replaced}, 0)
	fmt.Printf("  by route: %s\n", requests)
	return nil
}

// lastLostConnection connects to the published port until that has worked many times in a row, and returns when it last did not.
func lastLostConnection(node *dev.Node) time.Time {
	const enough = 50

	began := time.Now()
	last := began
	for inARow := 0; inARow < enough && time.Since(began) < waitTime; inARow++ {
		conn, err := net.DialTimeout("tcp", net.JoinHostPort(node.Address, fmt.Sprint(deadNodePort)), 100*time.Millisecond)
		if err != nil {
			last = time.Now()
			inARow = 0
			continue
		}
		_ = conn.Close()
	}
	return last
}
