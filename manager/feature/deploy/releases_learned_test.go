package deploy

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/canary"
	"skein/manager/feature/deploy/ledger"
)

// learnedRelease is a change from the image v1 to v2, on a route without max-concurrency. A task has two workers.
type learnedRelease struct {
	name   string
	layout layout
	byHand bool
	// load is the traffic in capacities of one task, since a time before the change; 0: a minute and a half.
	load  float64
	since time.Duration
	// spike is the load from the third second of the change on; 0: it stays.
	spike float64
	// beginsAt is that of learnedLimit; 0: 6 seconds.
	beginsAt time.Duration

	next behaviour
	both func(sinceDeploy time.Duration, v visit) reply

	want project.State
	// mayOnlyFail is for a release that a comparison convicts only by chance, since it nearly carries half of the load.
	mayOnlyFail bool
	says        string
}

func learnedReleases() []learnedRelease {
	const (
		causedByChange = "has become overloaded during this change"
		lateProof      = 45 * time.Second
	)

	watched := monitorOf(30 * time.Second)
	eightTimesSlower := takes(8 * usualWork)
	maxErrors := with(`"Labels":{"skein.canary.max-errors":"1%%"}`)
	longCanary := with(`"Labels":{"skein.canary.steps":"50","skein.canary.interval":"40s"}`)

	slowsDown := func(sinceDeploy time.Duration, v visit) reply {
		return eightTimesSlower.when(func(visit) bool { return sinceDeploy > time.Second })(v)
	}
	changesOnlyAWorker := func(image string) []project.Service { return append(routed()("v1"), app("worker", image, watched)) }

	return []learnedRelease{
		// The release causes the overload.
		{name: "slower, stop-first", layout: routed(stopsFirst, watched), load: 0.4, next: eightTimesSlower, want: project.Failed, says: causedByChange},
		{name: "slower, stop-first, a late proof", layout: routed(stopsFirst, watched), load: 0.4, beginsAt: lateProof, next: eightTimesSlower, want: project.RolledBack},
		{name: "slower, stop-first, by hand", layout: routed(stopsFirst, watched), byHand: true, load: 0.4, next: eightTimesSlower, want: project.Failed},
		{name: "slower, start-first", layout: routed(watched), load: 0.4, next: eightTimesSlower, want: project.RolledBack, mayOnlyFail: true},
		{name: "slower, by hand", layout: routed(watched), byHand: true, load: 0.4, next: eightTimesSlower, want: project.RolledBack, mayOnlyFail: true},
		{name: "slower, three replicas", layout: routed(replicas(3), watched), load: 1.2, next: eightTimesSlower, want: project.RolledBack, mayOnlyFail: true},
		{name: "slower, a canary", layout: routed(longCanary), load: 0.8, next: eightTimesSlower, want: project.RolledBack},
		{name: "half as fast at its limit", layout: routed(stopsFirst, monitorOf(time.Minute)), load: 0.9, next: takes(2 * usualWork), want: project.Failed},
		{name: "carries half of the load", layout: routed(watched), load: 0.8, next: takes(5 * usualWork / 2), want: project.RolledBack, mayOnlyFail: true},
		{name: "a cold start", layout: routed(watched), load: 0.4, next: eightTimesSlower.untilAge(8), want: project.Succeeded},
		{name: "slower, and carries its load", layout: routed(stopsFirst, watched), load: 0.05, next: eightTimesSlower, want: project.Succeeded},

		// A spike begins during the change.
		{name: "a spike, stop-first", layout: routed(stopsFirst, watched), load: 0.5, spike: 3, want: project.Succeeded},
		{name: "a spike, start-first", layout: routed(watched), load: 0.5, spike: 3, want: project.Succeeded},
		{name: "a spike, by hand", layout: routed(watched), byHand: true, load: 0.5, spike: 3, want: project.Succeeded},
		{name: "a large spike", layout: routed(watched), load: 0.5, spike: 15, want: project.Succeeded},
		{name: "a launch without test requests", layout: routed(allowlisted, stopsFirst, monitorOf(2*time.Minute)), load: 0.01, spike: 15, want: project.Succeeded},
		{name: "a spike in a canary", layout: routed(longCanary, maxErrors), load: 0.5, spike: 6, want: project.Succeeded},
		{name: "a spike while a worker changes", layout: changesOnlyAWorker, load: 0.5, spike: 3, want: project.Succeeded},

		// The overload is older than the change.
		{name: "overloaded, good", layout: routed(), load: 3, want: project.Succeeded},
		{name: "overloaded, good, stop-first", layout: routed(stopsFirst, watched), load: 3, want: project.Succeeded},
		{name: "overloaded, good, three replicas", layout: routed(replicas(3), watched), load: 30, want: project.Succeeded},
		{name: "overloaded, good, by hand", layout: routed(watched), byHand: true, load: 3, want: project.Succeeded},
		{name: "overloaded, a canary takes most", layout: routed(canaryAt("90,95"), maxErrors), load: 3, want: project.Succeeded},
		{name: "overloaded, twice as slow", layout: routed(watched), load: 3, next: takes(2 * usualWork), want: project.Succeeded},
		{name: "overloaded, the database slows down", layout: routed(watched), load: 3, both: slowsDown, want: project.Succeeded},
		{name: "overloaded, fails everything", layout: routed(), load: 3, next: always(500), want: project.RolledBack},
		{name: "overloaded, fails everything, by hand", layout: routed(), byHand: true, load: 3, next: always(500), want: project.RolledBack},
		{name: "overloaded, hangs", layout: routed(), load: 3, next: neverResponds, want: project.RolledBack},
		{name: "overloaded, hangs, stop-first", layout: routed(stopsFirst), load: 3, next: neverResponds, want: project.RolledBack},
		{name: "overloaded, slower", layout: routed(), load: 3, next: eightTimesSlower, want: project.RolledBack},
		{name: "overloaded, a slower canary", layout: routed(canaryAt("50")), load: 3, next: eightTimesSlower, want: project.RolledBack},

		// Pages take so long that test requests time out in the backlog of a slower version.
		{name: "slow pages, good", layout: routed(replicas(3), stopsFirst), load: 1.6, both: slowPages(1), want: project.Succeeded},
		{name: "slow pages, twice as slow", layout: routed(replicas(3), stopsFirst), load: 1.6, both: slowPages(2), want: project.Succeeded},
		{name: "slow pages, slower, stop-first", layout: routed(replicas(3), stopsFirst), load: 1.6, both: slowPages(6), want: project.RolledBack},
		{name: "slow pages, much slower", layout: routed(replicas(3)), load: 1.6, both: slowPages(8), want: project.RolledBack},
		{name: "slow pages, good after a dip", layout: routed(replicas(3), stopsFirst), load: 1.6, both: afterADip(slowPages(1)), want: project.Succeeded},
		{name: "slow pages, slower after a dip", layout: routed(replicas(3), stopsFirst), load: 1.6, both: afterADip(slowPages(6)), want: project.RolledBack},

		// The tasks still have their backlog.
		{name: "collapsed, good", layout: routed(watched), load: 3, since: 20 * time.Second, beginsAt: lateProof, want: project.Succeeded},
		{name: "collapsed, a worker changes", layout: changesOnlyAWorker, load: 3, since: 20 * time.Second, beginsAt: lateProof, want: project.Succeeded},
		{name: "draining, good", layout: routed(watched), load: 3, since: 50 * time.Second, beginsAt: lateProof, want: project.Succeeded},
		{name: "draining, a worker changes", layout: changesOnlyAWorker, load: 6, since: 45 * time.Second, beginsAt: 2 * time.Minute, want: project.Succeeded},
	}
}

// slowPages take 800 ms, and some times as long in the new version. The route's own path takes no time.
func slowPages(factor time.Duration) func(time.Duration, visit) reply {
	const page = 800 * time.Millisecond

	return func(_ time.Duration, v visit) reply {
		switch {
		case v.isTest:
			return takes(time.Millisecond)(v)
		case v.image == "v2":
			return takes(factor * page)(v)
		}
		return takes(page)(v)
	}
}

// afterADip fails many clients just before the change, and the old version's test requests. The site is never down.
func afterADip(usual func(time.Duration, visit) reply) func(time.Duration, visit) reply {
	return func(sinceDeploy time.Duration, v visit) reply {
		got := usual(sinceDeploy, v)
		isInDip := sinceDeploy > -20*time.Second && sinceDeploy < 0 && v.chance < 0.85
		if v.image == "v1" && (isInDip || v.isTest) {
			got.status = http.StatusGatewayTimeout
		}
		return got
	}
}

func TestReleasesUnderALearnedLimit(t *testing.T) {
	for seed := range *releaseSeeds {
		for _, r := range learnedReleases() {
			t.Run(fmt.Sprint(r.name, "/", seed), func(t *testing.T) {
				withProxies(t, 0, func(p *proxies) { r.play(p.withQueue(2), seed) })
			})
		}
	}
}

func pageLoads(load float64) []client {
	return []client{{path: "/", perSecond: load * taskCapacity, patience: 10 * time.Second}}
}

func (r learnedRelease) play(q *queueingProxies, seed uint64) {
	canaries := canary.New(feature.Env{Store: q.store}, q.traffic)
	go func() { _ = canaries.Run(q.Context()) }()

	q.deploy(shop(r.layout("v1")...), project.Succeeded)
	begins := time.Now().Add(cmp.Or(r.since, 90*time.Second) + time.Duration(seed)*137*time.Millisecond)
	q.locked(func() {
		q.random = rand.New(rand.NewPCG(seed, 0))
		q.counted.Since = time.Now()
		q.respond = func(v visit) reply { return limitedRelease{next: r.next, both: r.both}.answer(time.Since(begins), v) }
		q.learned = &learnedLimit{beginsAt: cmp.Or(r.beginsAt, 6*time.Second), lastAdmitted: map[string]time.Time{}}
		q.visitors = pageLoads(r.load)
	})
	time.Sleep(time.Until(begins))

	spike := time.AfterFunc(3*time.Second, func() {
		q.locked(func() { q.visitors = pageLoads(cmp.Or(r.spike, r.load)) })
	})
	defer spike.Stop()

	state, cause := r.change(q)
	q.Logf("%s after %v: %s", state, time.Since(begins), cause)

	hasOnlyFailed := r.mayOnlyFail && state == project.Failed
	if state != r.want && !hasOnlyFailed || !strings.Contains(cause, r.says) {
		q.Errorf("want %s, with %q in the cause", r.want, r.says)
	}
}

func (r learnedRelease) change(q *queueingProxies) (_ project.State, cause string) {
	if !r.byHand {
		d := q.apply(shop(r.layout("v2")...))
		for began := time.Now(); !d.State.Done() && time.Since(began) < 5*time.Minute; {
			d = ask[project.Deploy](q.cluster, "GET /skein/deploys/{id}", fmt.Sprint(d.ID, "?after=", d.Version), nil)
		}
		return d.State, string(ledger.Encode(d.Cause))
	}

	q.editService("web", with(`"TaskTemplate":{"ContainerSpec":{"Image":"v2"}}`))

	var v project.Verdict
	for began := time.Now(); !v.State.Done() && time.Since(began) < 5*time.Minute; {
		v = ask[project.Verdict](q.cluster, "GET /skein/updates/{id}", "shop_web?wait=1", nil)
	}
	return v.State, string(ledger.Encode(v.Cause))
}
