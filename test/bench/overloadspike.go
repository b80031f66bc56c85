package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"skein/test/overload"
)

const (
	spikeBegins  = 5 * time.Second
	spikeSettles = spikeBegins + 20*time.Second // even a site without a limit serves until its backlog outlasts the visitors
	spikeEnds    = spikeBegins + time.Minute
	spikeWatched = spikeEnds + 20*time.Second

	firstHAProxyPort = 8200
)

var queueingHAProxy = peerProxy{"haproxy", "-db -f CONFIG", `defaults
	mode http
	balance leastconn
	timeout connect 2s
	timeout queue 5s
	timeout client 60s
	timeout server 60s
TASK
`}

func (b *bench) overloadSpike(ctx context.Context) error {
	if !installed(queueingHAProxy.name) {
		return nil
	}

	for _, entries := range entryCounts {
		if err := b.spikesThrough(ctx, entries); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) spikesThrough(ctx context.Context, entries int) error {
	var cases []overloadCase
	var peers []overload.Site
	for _, server := range appServers {
		for _, percent := range []int{150, 300, 1000} {
			site := b.newSite(fmt.Sprint("load", percent), server, entries)
			site.RequestTime = time.Second // half the arrivals, which two cores can send and refuse

			// HAProxy reaches only the tasks of its own node, and would not find a replaced one.
			peer := site
			peer.Name += "-haproxy"
			peer.OnNode = b.hostname(b.Nodes[0])
			peer.HealthCheck = ""

			index := len(peers)
			peers = append(peers, peer)
			cases = append(cases, overloadCase{site, func() ([]figure, error) { return playSpike(ctx, site, peers[index], float64(percent)/100) }})
		}
	}

	return whileDeployed(ctx, peers, func() error {
		stop, err := b.putBehindHAProxy(ctx, peers)
		if err != nil {
			return err
		}
		defer stop()
		return playCases(ctx, cases)
	})
}

// putBehindHAProxy replaces each entry of the sites by a listener with its own queue and counts, as a node has.
func (b *bench) putBehindHAProxy(ctx context.Context, sites []overload.Site) (stop func(), err error) {
	var config strings.Builder
	port := firstHAProxyPort
	for i, site := range sites {
		tasks, err := site.TaskAddresses(ctx)
		if err != nil {
			return nil, err
		}

		var listeners []string
		for range site.Entries {
			fmt.Fprintf(&config, "listen port%d\n\tbind :%d\n", port, port)
			for number, address := range tasks {
				fmt.Fprintf(&config, "\tserver task%d %s maxconn %d\n", number, address, site.MaxConcurrency)
			}
			listeners = append(listeners, fmt.Sprintf("%s:%d", b.Nodes[0].Address, port))
			port++
		}
		sites[i].Entries = listeners
	}

	run := &proxyRun{name: queueingHAProxy.name, ports: map[string]int{"http": firstHAProxyPort}}
	return b.startProxy(ctx, run, queueingHAProxy, config.String())
}

func playSpike(ctx context.Context, site, peer overload.Site, multiple float64) ([]figure, error) {
	load := func(elapsed time.Duration) float64 {
		if elapsed >= spikeBegins && elapsed < spikeEnds {
			return multiple
		}
		return 0.5
	}
	finishOurs := site.StartVisitors(ctx, load, overload.Patience)
	finishTheirs := peer.StartVisitors(ctx, load, overload.Patience)
	ours := finishOurs(spikeWatched)
	theirs := finishTheirs(spikeWatched)

	_, killed, err := site.Tasks(ctx)
	if err != nil {
		return nil, err
	}

	ourRate := servedInSpike(ours)
	theirRate := servedInSpike(theirs)
	recovery := recoveryTime(ours, site.RequestTime)
	return []figure{
		{
			text:  fmt.Sprintf("%.2f pages a second, HAProxy %.2f; in all %s", ourRate, theirRate, describeVisits(ours)),
			goal:  "0.9 of HAProxy",
			isMet: theirRate > 0 && ourRate >= 0.9*theirRate,
		},
		{fmt.Sprintf("%d replicas killed", killed), "none", killed == 0},
		{
			text:  fmt.Sprintf("normal after %.1f s, HAProxy %.1f s", recovery.Seconds(), recoveryTime(theirs, site.RequestTime).Seconds()),
			goal:  "10 s",
			isMet: recovery <= 10*time.Second,
		},
	}, nil
}

// servedInSpike is in pages a second.
func servedInSpike(visits overload.Visits) float64 {
	served := visits.Count(func(v overload.Visit) bool {
		return v.IsServed() && v.Ended() >= spikeSettles && v.Ended() < spikeEnds
	})
	return float64(served) / (spikeEnds - spikeSettles).Seconds()
}

// recoveryTime runs from the end of the spike to the arrival of the last visitor who got no page within twice the usual time.
func recoveryTime(visits overload.Visits, usual time.Duration) time.Duration {
	var recovery time.Duration
	for _, v := range visits {
		if !v.IsServed() || v.Took > 2*usual {
			recovery = max(recovery, v.Sent-spikeEnds)
		}
	}
	return recovery
}
