package deploy

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/canary"
	"skein/manager/feature/deploy/ledger"
	"skein/test/lib/tier"
)

// With two places, a sound task completes ten requests a second.
const (
	usualWork    = 200 * time.Millisecond
	taskCapacity = 10
)

// limitedRelease is a deploy from the image v1 to v2, on a route with max-concurrency.
type limitedRelease struct {
	name   string
	layout layout
	// load is the traffic, in capacities of one task. A fifth of it is for /cart.
	load    float64
	workers int
	// next says how the new version answers, and both comes first. Where they are nil or okay, a request takes usualWork.
	next behaviour
	both func(sinceDeploy time.Duration, v visit) reply

	want project.State
	says []string
}

func placesOf(n int) option { return with(`"Labels":{"skein.routes.0.max-concurrency":"%d"}`, n) }

func canaryAt(steps string) option {
	return with(`"Labels":{"skein.canary.steps":%q,"skein.canary.interval":"10s"}`, steps)
}

func limitedRoute(options ...option) layout {
	return routed(append([]option{placesOf(2)}, options...)...)
}

func behindLimitedFront(options ...option) layout {
	return func(image string) []project.Service {
		return []project.Service{routedWeb("front", placesOf(2)), app("app", image, options...)}
	}
}

var (
	neverResponds  = takes(time.Hour)
	tenTimesSlower = takes(10 * usualWork)
)

// basicLimitedReleases combines three releases with each kind of update, size and load.
func basicLimitedReleases() (releases []limitedRelease) {
	updates := []struct {
		name   string
		option option
	}{
		{name: "deploy", option: unpaced},
		{name: "canary", option: canaryAt("10,50")},
	}

	for _, update := range updates {
		for _, tasks := range []int{1, 3} {
			for _, load := range []float64{0.05, 0.6, 3} {
				// A slower version is only a fault if it cannot carry the load.
				wantOfSlower := project.RolledBack
				if load < 0.1 {
					wantOfSlower = project.Succeeded
				}

				for _, r := range []limitedRelease{
					{name: "good", want: project.Succeeded},
					{name: "hung", next: neverResponds, want: project.RolledBack},
					{name: "ten times slower", next: tenTimesSlower, want: wantOfSlower},
				} {
					r.name = fmt.Sprintf("%s, %s of %d at %v of the capacity", r.name, update.name, tasks, load)
					r.layout = limitedRoute(replicas(tasks), update.option)
					r.load = load * float64(tasks)
					r.workers = 2
					releases = append(releases, r)
				}
			}
		}
	}
	return releases
}

func specialLimitedReleases() []limitedRelease {
	maxErrors := with(`"Labels":{"skein.canary.max-errors":"1%%"}`)
	otherLimits := with(`"Labels":{"skein.canary.max-latency":"500ms","skein.canary.min-requests":"200"}`)
	blueGreen := with(`"Labels":{"skein.blue-green.keep":"20s"}`)
	longQueue := with(`"Labels":{"skein.routes.0.queue-timeout":"30s"}`)

	secondHostPolls := inBoth(neverResponds.when(func(v visit) bool { return v.host == "b.test" }))
	frontOfTwoHosts := func(image string) []project.Service {
		return []project.Service{routedWeb("front", placesOf(2), secondHost), app("app", image)}
	}
	addsOnlyTheLimit := func(image string) []project.Service {
		if image == "v1" {
			return routed()("v1")
		}
		return limitedRoute()("v1")
	}
	from := func(start time.Duration, b behaviour) func(time.Duration, visit) reply {
		return func(sinceDeploy time.Duration, v visit) reply {
			return b.when(func(visit) bool { return sinceDeploy > start })(v)
		}
	}

	good := []limitedRelease{
		{name: "a long monitor time", layout: limitedRoute(monitorOf(time.Minute))},
		{name: "stop-first", layout: limitedRoute(stopsFirst)},
		{name: "blue-green", layout: limitedRoute(blueGreen)},
		{name: "behind a front server", layout: behindLimitedFront(replicas(3))},
		{name: "a canary with limits", layout: limitedRoute(canaryAt("50"), maxErrors, otherLimits)},
		{name: "a canary is overloaded by its share", layout: routed(placesOf(16), canaryAt("90,95"), maxErrors), workers: 2},
		{name: "a cold start", layout: limitedRoute(), next: tenTimesSlower.untilAge(10)},
		{name: "a cold start of a canary", layout: limitedRoute(canaryAt("50"), maxErrors), next: tenTimesSlower.untilAge(10)},
		{name: "listens before it answers", layout: limitedRoute(), next: takes(25 * time.Second).untilAge(1)},
		{name: "a start page causes a recall", layout: limitedRoute(replicas(3)), load: 9, next: always(503).untilAge(8)},
		{name: "twice as slow", layout: limitedRoute(canaryAt("50")), next: takes(2 * usualWork)},
		{name: "the database slows down", layout: limitedRoute(monitorOf(40 * time.Second)), both: from(time.Second, tenTimesSlower)},
		{name: "the database slows down in a canary", layout: limitedRoute(canaryAt("50")), both: from(time.Second, tenTimesSlower)},
		{name: "a long poll has the place for test requests", layout: frontOfTwoHosts, both: secondHostPolls},
		{name: "adds the limit to a collapsed site", layout: addsOnlyTheLimit, load: 6, workers: 2},
	}
	bad := []limitedRelease{
		{name: "fails everything", layout: limitedRoute(), next: always(500)},
		{name: "hangs, stop-first", layout: limitedRoute(stopsFirst), next: neverResponds},
		{name: "hangs, blue-green", layout: limitedRoute(blueGreen), next: neverResponds},
		{name: "hangs behind an allowlist", layout: limitedRoute(allowlisted), next: neverResponds, says: []string{"the tasks complete none"}},
		{name: "hangs behind a front server", layout: behindLimitedFront(), next: neverResponds},
		{name: "three backends hang", layout: behindLimitedFront(replicas(3)), next: neverResponds},
		{name: "hangs on one page", layout: limitedRoute(monitorOf(15 * time.Second)), next: neverResponds.at("/cart")},
		{name: "hangs on one page, with many places", layout: routed(placesOf(8), monitorOf(15*time.Second)), next: neverResponds.at("/cart")},
		{name: "hangs on one page, stop-first", layout: limitedRoute(stopsFirst, monitorOf(15*time.Second)), next: neverResponds.at("/cart")},
		{name: "hangs beside a long poll", layout: limitedRoute(secondHost), next: neverResponds, both: secondHostPolls},
		{name: "hangs with max-errors and a long queue", layout: limitedRoute(canaryAt("50"), maxErrors, longQueue), next: neverResponds},
		{name: "a canary is too slow for a test request", layout: routed(placesOf(4), replicas(2), canaryAt("10,50")), load: 0.48, next: takes(5010 * time.Millisecond)},
		{name: "is slower with max-errors", layout: limitedRoute(canaryAt("50"), maxErrors), next: tenTimesSlower, says: []string{"takes 2s for one"}},
	}
	innocent := []limitedRelease{
		{name: "the database hangs", layout: limitedRoute(), both: from(time.Second, neverResponds)},
		{name: "the site hung before", layout: behindLimitedFront(), both: inBoth(neverResponds), says: []string{"already down"}},
	}
	return slices.Concat(underOverload(project.Succeeded, good), underOverload(project.RolledBack, bad), underOverload(project.Failed, innocent))
}

func underOverload(want project.State, releases []limitedRelease) []limitedRelease {
	for i := range releases {
		releases[i].want = want
		releases[i].load = cmp.Or(releases[i].load, 3)
	}
	return releases
}

func TestLimitedReleases(t *testing.T) {
	releases := slices.Concat(basicLimitedReleases(), specialLimitedReleases())

	for seed := range *releaseSeeds {
		for _, r := range tier.SampleRows(t, releases) {
			t.Run(fmt.Sprint(r.name, "/", seed), func(t *testing.T) {
				withProxies(t, 0, func(p *proxies) { r.play(p.withQueue(r.workers), seed) })
			})
		}
	}
}

func (r limitedRelease) answer(sinceDeploy time.Duration, v visit) reply {
	got := release{next: r.next, both: r.both}.answer(sinceDeploy, v)
	got.took = cmp.Or(got.took, usualWork)
	return got
}

func (r limitedRelease) play(q *queueingProxies, seed uint64) {
	canaries := canary.New(feature.Env{Store: q.store}, q.traffic)
	go func() { _ = canaries.Run(q.Context()) }()

	q.deploy(shop(r.layout("v1")...), project.Succeeded)
	begins := time.Now().Add(20*time.Second + time.Duration(seed)*137*time.Millisecond)
	q.locked(func() {
		q.random = rand.New(rand.NewPCG(seed, 0))
		q.counted.Since = time.Now()
		q.respond = func(v visit) reply { return r.answer(time.Since(begins), v) }
		q.visitors = []client{
			{path: "/", perSecond: 0.8 * r.load * taskCapacity, patience: 10 * time.Second},
			{path: "/cart", perSecond: 0.2 * r.load * taskCapacity, patience: 10 * time.Second},
		}
	})
	time.Sleep(time.Until(begins))

	d := q.deploy(shop(r.layout("v2")...), r.want, r.says...)
	q.Logf("%s after %v: %s", d.State, d.Ended.Sub(d.Started), ledger.Encode(d.Cause))
}
