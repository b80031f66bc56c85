package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"skein/test/lib/overload"
)

// This file has spikes on sites with no setting, whose limit the proxy must learn.

const (
	// A proxy knows a spike by the traffic before it.
	calmTime = 45 * time.Second
	calmLoad = 0.5

	spikeMinutes = 3
)

// spikeProxy is what stands in front of a site.
type spikeProxy string

const (
	thisProxy spikeProxy = "skein"
	oldProxy  spikeProxy = "old"
	// tunedHAProxy has maxconn and a priority rule, which is the best that settings achieve.
	tunedHAProxy spikeProxy = "haproxy"
)

// overloadLearned has two rounds, each of which needs about one core. The second is played even if the first has failed.
func (b *bench) overloadLearned(ctx context.Context) error {
	if err := b.addCertificate(ctx, overload.SecureHosts); err != nil {
		return err
	}

	spikesErr := b.playLearnedSpikes(ctx)

	cases := slices.Concat(b.harmlessCases(ctx), b.learnedReleaseCases(ctx))
	cases = slices.DeleteFunc(cases, func(c overloadCase) bool { return !b.isSelected(c.site) })
	if len(cases) == 0 {
		return spikesErr
	}
	return errors.Join(spikesErr, playCases(ctx, cases))
}

// afterCalm changes the load once the proxies have seen the usual one.
func afterCalm(usual, then float64) overload.Load {
	return func(elapsed time.Duration) float64 {
		if elapsed < calmTime {
			return usual
		}
		return then
	}
}

// learnedSpike is a row of the table.
type learnedSpike struct {
	server  overload.Server
	entries int
	load    float64

	mu     sync.Mutex
	scores map[spikeProxy][]float64 // of each run
}

func newLearnedSpikes() []*learnedSpike {
	var spikes []*learnedSpike
	for _, entries := range entryCounts {
		for _, load := range []float64{2, 3, 10} {
			for _, server := range []overload.Server{overload.Gunicorn, overload.Node} {
				spikes = append(spikes, &learnedSpike{server: server, entries: entries, load: load, scores: map[spikeProxy][]float64{}})
			}
		}
	}
	return spikes
}

// runs leaves most of the processors to this build. Nodes learn separately, so with several of them the runs differ more.
func (s *learnedSpike) runs(proxy spikeProxy) int {
	switch {
	case proxy != thisProxy && s.server != overload.Node:
		return 0
	case proxy == thisProxy && s.entries > 1:
		return 3
	}
	return 1
}

// goal returns 0 if the score is only reported.
func (s *learnedSpike) goal() float64 {
	switch {
	case s.entries == 1:
		return 0.9
	case s.load <= 3:
		return 0.8
	}
	return 0
}

func (s *learnedSpike) play(ctx context.Context, proxy spikeProxy, site overload.Site) []figure {
	finish := site.StartPageVisitors(ctx, afterCalm(calmLoad, s.load))
	visits := finish(calmTime + spikeMinutes*time.Minute)

	var shares []float64
	for minute := range time.Duration(spikeMinutes) {
		from := calmTime + minute*time.Minute
		shares = append(shares, visits.ServedPerSecond(from, from+time.Minute)/site.Capacity())
	}

	score := shares[spikeMinutes-1]
	if s.entries == 1 {
		score = slices.Min(shares[1:])
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.scores[proxy] = append(s.scores[proxy], score)
	return []figure{{text: fmt.Sprintf("share of the capacity in each minute %.2f; %s", shares, describeVisits(visits))}}
}

// result is for after the round.
func (s *learnedSpike) result() figure {
	ours := s.scores[thisProxy]
	var mean float64
	for _, score := range ours {
		mean += score / float64(len(ours))
	}

	f := figure{text: fmt.Sprintf("via %d, %2.0f times, %-8s %.2f of %.2f", s.entries, s.load, s.server, mean, ours)}
	for _, peer := range []spikeProxy{oldProxy, tunedHAProxy} {
		for _, score := range s.scores[peer] {
			f.text += fmt.Sprintf("; %s %.2f", peer, score)
		}
	}

	if goal := s.goal(); goal > 0 {
		const roundingError = 1e-9
		f.goal = fmt.Sprint(goal)
		f.isMet = len(ours) == s.runs(thisProxy) && mean+roundingError >= goal
	}
	return f
}

// spikeRound collects the cases of all proxies, which are played at the same time.
type spikeRound struct {
	spikes   []*learnedSpike
	cases    []overloadCase
	deployed []overloadCase // those behind HAProxy
}

func (b *bench) playLearnedSpikes(ctx context.Context) error {
	round := &spikeRound{spikes: newLearnedSpikes()}
	round.cases, _ = b.spikeCases(ctx, round.spikes, thisProxy)
	if len(round.cases) == 0 {
		return nil
	}

	return round.besideIfPossible(ctx, b.joinOldBuild, func() error {
		return round.besideIfPossible(ctx, b.joinHAProxy, func() error { return round.play(ctx) })
	})
}

// besideIfPossible plays without a peer that is missing or does not start.
func (r *spikeRound) besideIfPossible(ctx context.Context, join func(context.Context, *spikeRound, func() error) error, play func() error) error {
	hasPlayed := false
	err := join(ctx, r, func() error {
		hasPlayed = true
		return play()
	})
	if hasPlayed || ctx.Err() != nil {
		return err
	}

	if err != nil {
		fmt.Printf("  left out: a peer has not started: %v\n", err)
	}
	return errors.Join(err, play())
}

func (b *bench) joinOldBuild(ctx context.Context, round *spikeRound, play func() error) error {
	if b.opts.old == "" {
		return nil
	}

	return b.withOldCluster(ctx, overload.Node, func(old *bench) error {
		if err := old.addCertificate(ctx, overload.SecureHosts); err != nil {
			return err
		}

		cases, _ := old.spikeCases(ctx, round.spikes, oldProxy)
		round.cases = append(round.cases, cases...)
		return play()
	})
}

func (b *bench) joinHAProxy(ctx context.Context, round *spikeRound, play func() error) error {
	cases, peers := b.spikeCases(ctx, round.spikes, tunedHAProxy)
	if len(cases) == 0 || !installed(queueingHAProxy.name) {
		return nil
	}

	return b.whileBehindHAProxy(ctx, peers, func() error {
		round.deployed = cases
		return play()
	})
}

func (r *spikeRound) play(ctx context.Context) error {
	err := playCases(ctx, r.cases, r.deployed...)

	var results []figure
	for _, spike := range r.spikes {
		if len(spike.scores) > 0 {
			results = append(results, spike.result())
		}
	}
	printFigures("whole pages as a share of the capacity: via 1 node the worse of minutes 2 and 3, via 3 the mean of minute 3", results)
	return err
}

// spikeCases returns the selected cases of a proxy. Those of HAProxy can be played once it runs in front of the peers.
func (b *bench) spikeCases(ctx context.Context, spikes []*learnedSpike, proxy spikeProxy) (cases []overloadCase, peers []*haproxySite) {
	add := func(site overload.Site, play func(overload.Site) []figure) {
		if !b.isSelected(site) {
			return
		}

		visited := &site
		if proxy == tunedHAProxy {
			peer := b.newHAProxySite(site)
			peer.rule = ownPagesFirst
			peers = append(peers, peer)
			visited = &peer.Site
		}

		cases = append(cases, overloadCase{site, func() ([]figure, error) {
			figures := play(*visited)
			if proxy != thisProxy {
				figures = withoutGoals(figures)
			}
			return figures, ctx.Err()
		}})
	}

	for _, spike := range spikes {
		for run := range spike.runs(proxy) {
			name := fmt.Sprintf("%s-spike%.0f-run%d", proxy, spike.load, run+1)
			site := halved(b.newPageSite(name, spike.server, secureHTTP2, spike.entries))
			site.Run = run
			site.HealthCheck = "" // a replica that is killed loses its backlog, which would help the proxy
			if proxy != tunedHAProxy {
				site.MaxConcurrency = 0
			}
			add(site, func(site overload.Site) []figure { return spike.play(ctx, proxy, site) })
		}
	}

	// A learned limit does not hold a crawler back, so this site has a written one.
	crawled := halved(b.newPageSite(string(proxy)+"-crawler", overload.Node, secureHTTP2, 1))
	add(crawled, func(site overload.Site) []figure { return playPages(ctx, site, besideCrawler) })
	return cases, peers
}
