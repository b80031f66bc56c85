package deploy

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/test/lib/tier"
)

var releaseSeeds = flag.Uint64("release-seeds", 1, "how often TestReleases plays each release, with other random requests")

// release is a deploy from the image v1 to v2.
type release struct {
	name    string
	layout  layout
	clients []client
	// old and next say how the versions answer; nil: well. both comes first, if it gives an error.
	old, next behaviour
	both      func(sinceDeploy time.Duration, v visit) reply
	// nextCaller says which requests the image front-v2 fails without passing them on; nil: none.
	nextCaller behaviour
	// joins begins to send requests as the new version starts.
	joins []client
	// before runs just before the deploy, and during soon after it has begun.
	before, during func(*proxies)

	want project.State
	says []string
	// maxBadSeconds is for how long clients may get bad answers; 0: not checked.
	maxBadSeconds int
	// maxFailed bounds the failed requests, maxErrorSpan the time from the first to the last, and maxTime that of the deploy; 0: not checked.
	maxFailed             int
	maxErrorSpan, maxTime time.Duration

	allows []string // names for the gate
}

type behaviour func(visit) reply

func always(status int) behaviour { return func(visit) reply { return reply{status: status} } }

func takes(d time.Duration) behaviour { return func(visit) reply { return reply{okay.status, d} } }

func (b behaviour) when(holds func(visit) bool) behaviour {
	return func(v visit) reply {
		if holds(v) {
			return b(v)
		}
		return okay
	}
}

func (b behaviour) at(path string) behaviour {
	return b.when(func(v visit) bool { return v.path == path })
}

func (b behaviour) untilAge(seconds float64) behaviour {
	return b.when(func(v visit) bool { return v.age.Seconds() < seconds })
}

func (b behaviour) share(share float64) behaviour {
	return b.when(func(v visit) bool { return v.chance < share })
}

func inBoth(b behaviour) func(time.Duration, visit) reply {
	return func(_ time.Duration, v visit) reply { return b(v) }
}

// outage fails all requests between two times, in seconds since the deploy began.
func outage(from, until float64) func(time.Duration, visit) reply {
	return func(since time.Duration, v visit) reply {
		return always(500).when(func(visit) bool { return from <= since.Seconds() && since.Seconds() < until })(v)
	}
}

// layout returns the services of a stack whose app has an image.
type layout func(image string) []project.Service

func routed(options ...option) layout {
	return func(image string) []project.Service { return []project.Service{routedWeb(image, options...)} }
}

func behindFront(options ...option) layout {
	return func(image string) []project.Service {
		return []project.Service{routedWeb("front"), app("app", image, options...)}
	}
}

func frontChangesToo(image string) []project.Service {
	return []project.Service{routedWeb("front-" + image), app("app", image)}
}

// beside adds a service with one image before the deploy and another after it.
func (l layout) beside(name, before, after string) layout {
	return func(image string) []project.Service {
		return append(l(image), app(name, map[string]string{"v1": before, "v2": after}[image]))
	}
}

// newIn gives only the new version an option.
func newIn(o option) layout {
	return func(image string) []project.Service {
		if image == "v1" {
			return routed()(image)
		}
		return routed(o)(image)
	}
}

func monitorOf(d time.Duration) option { return with(`"UpdateConfig":{"Monitor":%d}`, d) }

func restartDatabase(p *proxies) {
	time.Sleep(time.Second)
	p.send(app("db", "hang"))
	time.Sleep(25 * time.Second)
	p.send(app("db", "v1"))
}

var (
	users      = []client{{path: "/", perSecond: 4, patience: 10 * time.Second}, {path: "/cart", perSecond: 1, patience: 10 * time.Second}}
	crowd      = []client{{path: "/", perSecond: 40}, {path: "/cart", perSecond: 10}}
	apiClients = []client{{path: "/api", perSecond: 5}}
	crawler    = []client{{path: "/feed", perSecond: 4}}
	flood      = []client{{path: "/feed", perSecond: 100}}

	stopsFirst  = with(`"UpdateConfig":{"Order":"stop-first"}`)
	allowlisted = with(`"Labels":{"skein.routes.0.allow":"10.0.0.0/8"}`)
	stickyRoute = with(`"Labels":{"skein.routes.0.sticky":"true"}`)
	secondHost  = with(`"Labels":{"skein.routes.1.host":"b.test","skein.routes.1.port":"80"}`)
	brokenFeed  = inBoth(always(500).at("/feed"))
)

// rateLimited refuses a request that follows another within a tenth of a second, as nginx's limit_req does.
func rateLimited() behaviour {
	var last time.Time
	return always(503).when(func(visit) bool {
		if time.Since(last) < 100*time.Millisecond {
			return true
		}
		last = time.Now()
		return false
	})
}

func goodReleases() []release {
	return wanting(project.Succeeded, []release{
		{name: "no clients", layout: routed()},
		{name: "behind a front server", layout: behindFront(), clients: users},
		{name: "front page of 302", layout: routed(), clients: users, both: inBoth(always(302).at("/"))},
		{name: "front page of 401", layout: routed(), clients: apiClients, both: inBoth(always(401).at("/"))},
		{name: "front page of 404", layout: routed(), clients: apiClients, both: inBoth(always(404).at("/"))},
		{name: "front page of 500", layout: routed(), clients: apiClients, both: inBoth(always(500).at("/"))},
		{name: "front page of 500, no clients", layout: routed(), both: inBoth(always(500))},
		{name: "front page gets a login", layout: routed(), next: always(401)},
		{name: "front page is removed", layout: routed(), clients: apiClients, next: always(404).at("/")},
		{name: "WebSockets only", layout: routed(), both: inBoth(always(400))},
		{name: "throttles with 429", layout: routed(), clients: users, next: always(429).share(0.5)},
		{name: "more errors of clients", layout: routed(), clients: apiClients, next: always(422).share(0.4)},
		{name: "an endpoint is removed", layout: routed(), clients: users, next: always(404).at("/cart")},
		{name: "a tenant keeps failing", layout: routed(), clients: crowd, both: inBoth(always(500).at("/cart"))},
		{name: "background errors", layout: routed(), clients: users, both: inBoth(always(500).share(0.2))},
		{name: "background errors behind a front server", layout: behindFront(), clients: users, both: inBoth(always(500).share(0.2))},
		{name: "slow warm-up", layout: routed(), clients: users, next: takes(3 * time.Second).untilAge(10)},
		{name: "long polls", layout: routed(), clients: users, old: takes(time.Minute).at("/cart"), next: takes(time.Minute).at("/cart")},
		{name: "cancelled searches", layout: routed(), clients: append([]client{{"/search", 3, 100 * time.Millisecond}}, users...),
			old: takes(200 * time.Millisecond), next: takes(1500 * time.Millisecond)},
		{name: "a crawler", layout: routed(), clients: users, joins: crawler, both: brokenFeed, says: []string{"/feed gets 500"}},
		{name: "a crawler alone", layout: routed(), joins: crawler, both: brokenFeed},
		{name: "a crawler, stop-first", layout: routed(stopsFirst), clients: users, joins: crawler, both: brokenFeed, says: []string{"/feed gets 500"}},
		{name: "a crawler behind a front server", layout: behindFront(), clients: users, joins: crawler, both: brokenFeed},
		{name: "a crawler outnumbers users", layout: routed(), clients: users, joins: flood, both: brokenFeed},
		{name: "a crawler outnumbers users behind a front server", layout: behindFront(), clients: users, joins: flood, both: brokenFeed},
		{name: "a scanner", layout: routed(allowlisted), joins: flood, both: inBoth(always(404).at("/feed"))},
		{name: "an outside API is down for 12 s", layout: routed(), clients: users, both: outage(1, 13)},
		{name: "an outside API is down for 45 s", layout: routed().beside("worker", "v1", "v2"), clients: users, both: outage(1, 46)},
		{name: "an outside API is down for 12 s behind a front server", layout: behindFront(), clients: users, both: outage(1, 13)},
		{name: "an outside API is down behind an allowlist", layout: routed(allowlisted), clients: users, both: outage(1, 30)},
		{name: "the database restarts", layout: routed().beside("db", "v1", "v1"), clients: users, during: restartDatabase},
		{name: "the database restarts behind a front server", layout: behindFront().beside("db", "v1", "v1"), clients: users, during: restartDatabase},
		{name: "a rate limit", layout: routed(secondHost), next: rateLimited()},
		{name: "a start page, no clients", layout: routed(), next: always(503).untilAge(8)},
		{name: "a start page for 40 s", layout: routed(), clients: users, next: always(503).untilAge(40), maxBadSeconds: 2},
		{name: "a start page on many replicas", layout: routed(replicas(4)), clients: crowd, next: always(503).untilAge(8)},
		{name: "a start page, stop-first", layout: routed(stopsFirst), clients: users, next: always(503).untilAge(25)},
		{name: "errors for a third of a long monitor time", layout: routed(stopsFirst, monitorOf(time.Minute)), clients: users, next: always(500).untilAge(20)},
		{name: "a start page behind an allowlist", layout: routed(allowlisted), clients: users, next: always(503).untilAge(25)},
		{name: "a slow start behind a front server", layout: behindFront(), clients: users, next: always(502).untilAge(45)},
		{name: "listens before it answers", layout: routed(), clients: users, next: takes(time.Minute).untilAge(25)},
		{name: "one page needs a warm cache", layout: routed(), clients: crowd, next: always(500).at("/cart").untilAge(8)},
		{name: "holds a lock, stop-first", layout: routed(stopsFirst), clients: users, next: always(503).when(func(v visit) bool { return !v.alone })},
		{name: "begins maintenance", layout: newIn(with(`"Labels":{"skein.routes.0.maintenance":"true"}`)), next: always(503)},
		{
			name: "gives up its host", layout: newIn(with(`"Labels":{"skein.routes.0.host":"b.test"}`)), allows: []string{"a.test"},
			next: always(400).when(func(v visit) bool { return v.host == "a.test" }),
		},
		{name: "meant to fail behind a front server", layout: behindFront(noComparison), clients: users, next: always(500)},
		{name: "a fix", layout: routed(), clients: users, old: always(500)},
		{name: "a fix with a slow start", layout: routed(), clients: users, old: always(500), next: always(503).untilAge(20)},
	})
}

func badReleases() []release {
	startsThenFails := func(v visit) reply {
		if v.age < 22*time.Second {
			return reply{status: 503}
		}
		return always(500).at("/cart")(v)
	}
	return wanting(project.RolledBack, []release{
		{name: "fails everything", layout: routed(), clients: users, next: always(500), maxBadSeconds: 2, says: []string{"GET a.test/ gets 500", "compare-answers"}},
		{name: "fails everything, no clients", layout: routed(), next: always(500)},
		{name: "fails everything, monitor 90 s", layout: routed(monitorOf(90 * time.Second)), clients: users, next: always(500), maxBadSeconds: 2},
		{name: "fails everything, monitor 0.1 s", layout: routed(monitorOf(100 * time.Millisecond)), clients: users, next: always(500), maxBadSeconds: 2},
		{name: "fails everything on many replicas", layout: routed(replicas(8)), clients: crowd, next: always(500), maxBadSeconds: 2},
		{name: "fails everything, stop-first", layout: routed(stopsFirst), clients: users, next: always(500), maxBadSeconds: 18},
		{name: "fails everything, sticky", layout: routed(stickyRoute), clients: users, next: always(500), maxBadSeconds: 2},
		{name: "fails everything behind an allowlist", layout: routed(allowlisted), clients: users, next: always(500), maxBadSeconds: 5, says: []string{"/ gets 500"}},
		{name: "fails behind an allowlist, no clients", layout: routed(allowlisted), next: always(500), says: []string{"/ gets 500"}},
		{name: "fails everything beside a worker that is not ready", layout: routed().beside("worker", "v1", "hang"), clients: users, next: always(500), maxBadSeconds: 2},
		{name: "fails everything while the database restarts", layout: routed().beside("db", "v1", "v1"), clients: users, next: always(500), during: restartDatabase},
		{name: "fails everything after a blip of the old version", layout: routed(), next: always(500), both: outage(-1, 1)},
		{name: "fails everything after a blip, with clients", layout: routed(), clients: users, next: always(500), both: outage(-1, 1)},
		{name: "fails everything after 3 s", layout: routed(), next: always(500).when(func(v visit) bool { return v.age > 3*time.Second })},
		{name: "fails everything, front page of 404 before", layout: routed(), old: always(404), next: always(500)},
		{name: "fails everything, front page of 500 before", layout: routed(), clients: apiClients, old: always(500).at("/"), next: always(500)},
		{name: "fails behind a front server", layout: behindFront(), clients: users, next: always(500), maxBadSeconds: 19, says: []string{"change of shop_app"}},
		{name: "fails behind a front server as an outage ends", layout: behindFront(), clients: users, next: always(500), both: outage(-5, 1.5)},
		{name: "fails behind a front server, no clients", layout: behindFront(), next: always(500)},
		{name: "fails behind a front server, monitor 90 s", layout: behindFront(monitorOf(90 * time.Second)), clients: users, next: always(500), maxBadSeconds: 19},
		{name: "fails behind a front server that changes too", layout: frontChangesToo, clients: users, next: always(500), says: []string{"change of shop_app"}},
		{name: "never starts behind a front server", layout: behindFront(), next: always(502), says: []string{"health check"}},
		{name: "fails all but the front page", layout: routed(), clients: apiClients, next: always(500).at("/api"), maxBadSeconds: 5, says: []string{"/api gets 500"}},
		{name: "fails all but the front page behind a front server", layout: behindFront(), clients: apiClients, next: always(500).at("/api")},
		{name: "refuses everybody", layout: routed(), clients: users, next: always(400), maxBadSeconds: 2, says: []string{"400 Bad Request"}},
		{name: "refuses everybody behind a front server", layout: behindFront(), next: always(400)},
		{name: "refuses one host", layout: routed(secondHost), clients: users, next: always(400).when(func(v visit) bool { return v.host == "b.test" }), says: []string{"b.test"}},
		{name: "forbids everything", layout: routed(), clients: users, next: always(403), says: []string{"403 Forbidden"}},
		{name: "finds nothing", layout: routed(), clients: users, next: always(404), maxBadSeconds: 5},
		{name: "redirect loop", layout: routed(), clients: users, next: always(307), maxBadSeconds: 2, says: []string{"loop"}},
		{name: "hangs", layout: routed(), clients: users, next: takes(time.Hour), says: []string{"no answer"}},
		{name: "takes 8 s", layout: routed(), clients: users, next: takes(8 * time.Second)},
		{name: "fails a fifth", layout: routed(), clients: crowd, next: always(500).share(0.2)},
		{name: "fails half", layout: routed(), clients: crowd, next: always(500).share(0.5)},
		{name: "fails one page", layout: routed(), clients: users, next: always(500).at("/cart"), says: []string{"/cart gets 500"}},
		{name: "fails one page on many replicas", layout: routed(replicas(6)), clients: crowd, next: always(500).at("/cart")},
		{name: "fails one page after a slow start", layout: routed(), clients: crowd, next: startsThenFails},
	})
}

// innocentReleases leave the site down through no fault of theirs.
func innocentReleases() []release {
	return wanting(project.Failed, []release{
		{name: "an outside API stays down", layout: routed().beside("worker", "v1", "v2"), clients: users, both: outage(1, 1000), says: []string{"old version fails"}},
		{name: "the site was down", layout: routed(), clients: users, both: inBoth(always(500)), says: []string{"already down"}},
		{name: "the site was down behind a front server", layout: behindFront(), clients: users, both: inBoth(always(500))},
		{name: "the site had just gone down", layout: behindFront(), clients: users, both: outage(-5, 1000)},
	})
}

// ambiguousReleases look like releases of the other kind. docs/reference/deploy.md lists them.
func ambiguousReleases() []release {
	return slices.Concat(wanting(project.RolledBack, []release{
		{name: "waits for the old task's lock", layout: routed(), clients: users, next: always(503).when(func(v visit) bool { return !v.alone }),
			maxBadSeconds: 2, says: []string{"order: stop-first"}},
		{name: "needs two minutes to start", layout: routed(), next: always(503).untilAge(120), says: []string{"health check"}},
		{name: "a long outage outside, behind a front server", layout: behindFront(), clients: users, both: outage(1, 40)},
		{name: "removes its front page, no clients", layout: routed(), next: always(404).at("/")},
		{name: "asks everybody to log in", layout: routed(), clients: users, next: always(401)},
	}), wanting(project.Succeeded, []release{
		{name: "fails one page behind a front server", layout: behindFront(), clients: crowd, next: always(500).at("/cart"), says: []string{"/cart gets 500"}},
		{name: "fails one page, sticky", layout: routed(stickyRoute), clients: crowd, next: always(500).at("/cart"), says: []string{"/cart gets 500"}},
		{name: "fails a page that nobody asks for", layout: routed(), next: always(500).at("/cart")},
		{name: "fails on a route that gets no test request", layout: routed(with(`"Labels":{"skein.routes.0.protocol":"h2c"}`)), next: always(500), says: []string{"Did not compare"}},
	}))
}

func wanting(state project.State, releases []release) []release {
	for i := range releases {
		releases[i].want = state
	}
	return releases
}

func TestReleases(t *testing.T) {
	releases := slices.Concat(
		goodReleases(), badReleases(), innocentReleases(), ambiguousReleases(), busyReleases(), callerReleases(), lastingReleases(), pooledReleases(),
	)

	for seed := range *releaseSeeds {
		for _, r := range tier.SampleRows(t, releases) {
			t.Run(fmt.Sprint(r.name, "/", seed), func(t *testing.T) {
				withProxies(t, 0, func(p *proxies) { r.play(p, seed) })
			})
		}
	}
}

func (r release) answer(sinceDeploy time.Duration, v visit) reply {
	if r.both != nil {
		if got := r.both(sinceDeploy, v); got != okay {
			return got
		}
	}
	if own := map[string]behaviour{"v1": r.old, "v2": r.next}[v.image]; own != nil {
		return own(v)
	}
	return okay
}

// workOfRequest sizes the app so that all its clients together use 60 % of its capacity.
func (r release) workOfRequest() time.Duration {
	const load, leastRate = 0.6, 5

	rate := 0.0
	for _, c := range slices.Concat(r.clients, r.joins) {
		rate += c.perSecond
	}

	tasks := uint64(1)
	for _, s := range r.layout("v1") {
		if mode := s.Spec.Mode.Replicated; mode != nil && mode.Replicas != nil {
			tasks = max(tasks, *mode.Replicas)
		}
	}
	return time.Duration(load * float64(tasks) / max(rate, leastRate) * float64(time.Second))
}

func (r release) play(p *proxies, seed uint64) {
	p.deploy(shop(r.layout("v1")...), project.Succeeded)
	begins := time.Now().Add(20*time.Second + time.Duration(seed)*137*time.Millisecond)
	p.locked(func() {
		p.random = rand.New(rand.NewPCG(seed, 0))
		p.counted.Since = time.Now()
		p.clients = r.clients
		p.work = r.workOfRequest()
		p.busyUntil = map[string]time.Time{}
		p.respond = func(v visit) reply { return r.answer(time.Since(begins), v) }
		if r.nextCaller != nil {
			p.respondAsCaller = r.nextCaller.when(func(v visit) bool { return v.image == "front-v2" })
		}
	})
	time.Sleep(time.Until(begins))
	if r.before != nil {
		r.before(p)
	}

	d := p.applyAllowing(shop(r.layout("v2")...), r.allows...)
	time.Sleep(600 * time.Millisecond)
	p.locked(func() { p.clients = slices.Concat(r.clients, r.joins) })
	if r.during != nil {
		r.during(p)
	}
	d = p.await(d, r.want, r.says...)

	if r.want == project.RolledBack {
		p.is(shop(r.layout("v1")...))
	} else {
		p.is(shop(r.layout("v2")...))
	}
	p.locked(func() {
		p.Logf("%s after %v, %d test requests, bad answers for %d s", d.State, d.Ended.Sub(d.Started), p.probes, p.badSeconds)
		if r.maxBadSeconds > 0 && p.badSeconds > r.maxBadSeconds {
			p.Errorf("clients got bad answers for %d s, want at most %d", p.badSeconds, r.maxBadSeconds)
		}
		if r.maxFailed > 0 && p.failed > r.maxFailed {
			p.Errorf("%d requests failed, want at most %d", p.failed, r.maxFailed)
		}
		if span := p.lastFailure.Sub(p.firstFailure); r.maxErrorSpan > 0 && span > r.maxErrorSpan {
			p.Errorf("errors lasted %v, want at most %v", span, r.maxErrorSpan)
		}
		if took := d.Ended.Sub(d.Started); r.maxTime > 0 && took > r.maxTime {
			p.Errorf("the deploy took %v, want at most %v", took, r.maxTime)
		}
	})
	p.store.View(func(tx store.ReadTx) {
		if held := updatestate.Services(tx, updatestate.Rules.IsHeld); len(held) > 0 {
			p.Errorf("old tasks are still held: %v", held)
		}
	})
}
