package deploy

import (
	"slices"
	"time"

	"skein/manager/api/project"
)

// singlePageUsers load the first page, which a reverse proxy may serve itself, and then call the API.
var singlePageUsers = []client{{path: "/", perSecond: 1.2, patience: 10 * time.Second}, {path: "/api", perSecond: 4.8, patience: 10 * time.Second}}

// singlePageCrowd is large enough that its requests to the API never look like all of them. A few may, and a rollback then follows.
var singlePageCrowd = []client{{path: "/", perSecond: 20}, {path: "/api", perSecond: 60}}

func unpaced(s *project.Service) { s.Batches = true }

func frontDependsOnApp(image string) []project.Service {
	return []project.Service{routedWeb("front-"+image, after("app", project.Healthy)), app("app", image)}
}

// busyReleases are those of apps that need all their replicas, and of apps behind a reverse proxy.
func busyReleases() []release {
	fiveRouted := routed(replicas(5), unpaced)
	fiveBehindFront := behindFront(replicas(5))
	brokenAPI := always(500).at("/api")

	failsSlowly := func(visit) reply { return reply{500, 4 * time.Second} }
	failsLate := always(500).when(func(v visit) bool { return v.age > 8*time.Second })
	migrationBreaksOldVersion := func(sinceDeploy time.Duration, v visit) reply {
		return always(500).when(func(visit) bool { return sinceDeploy > 0 && v.image == "v1" })(v)
	}

	good := []release{
		{name: "one routed replica", layout: routed(unpaced), clients: users, maxTime: 7 * time.Second},
		{name: "two routed replicas", layout: routed(replicas(2), unpaced), clients: users, maxTime: 7 * time.Second},
		{name: "five routed replicas", layout: fiveRouted, clients: users, maxTime: 14 * time.Second},
		{name: "five backends", layout: fiveBehindFront, clients: users, maxTime: 15 * time.Second},
		{name: "five backends with background errors", layout: fiveBehindFront, clients: users, both: inBoth(always(500).share(0.1))},
		{name: "five backends and a crawler", layout: fiveBehindFront, clients: users, joins: crawler, both: brokenFeed, maxTime: 25 * time.Second},
		{name: "five backends and a slow crawler", layout: fiveBehindFront, clients: users, joins: []client{{path: "/feed", perSecond: 0.7}}, both: brokenFeed},
		{name: "five backends and a crawler that outnumbers users", layout: fiveBehindFront, clients: users, joins: flood, both: brokenFeed},
		{name: "five backends and a short outage outside", layout: fiveBehindFront, clients: users, both: outage(1, 4)},
		{name: "five backends warm up", layout: fiveBehindFront, clients: users, next: always(500).untilAge(8)},
		{name: "five backends start slowly", layout: fiveBehindFront, clients: users, next: always(502).untilAge(30)},
		{name: "a migration breaks two old backends", layout: behindFront(replicas(2)), clients: users, both: migrationBreaksOldVersion, maxErrorSpan: 10 * time.Second},
		{name: "a migration breaks five old backends", layout: fiveBehindFront, clients: users, both: migrationBreaksOldVersion, maxErrorSpan: 12 * time.Second},
		{name: "a migration breaks five old routed replicas", layout: fiveRouted, clients: users, both: migrationBreaksOldVersion, maxErrorSpan: 8 * time.Second},
		{name: "the API warms up behind a front server", layout: behindFront(), clients: singlePageUsers, next: brokenAPI.untilAge(10)},
		{name: "the API was broken before", layout: behindFront(), clients: singlePageUsers, both: inBoth(brokenAPI)},
	}
	bad := []release{
		{name: "five routed replicas fail", layout: fiveRouted, clients: users, next: always(500), maxFailed: 10},
		{name: "five routed replicas fail slowly", layout: fiveRouted, clients: users, next: failsSlowly, maxFailed: 10},
		{name: "five routed replicas fail, stop-first", layout: routed(replicas(5), stopsFirst), clients: users, next: always(500), maxFailed: 10},
		{name: "five routed replicas fail their API", layout: fiveRouted, clients: singlePageUsers, next: brokenAPI},
		{name: "the last old task is overloaded", layout: routed(replicas(5), monitorOf(30*time.Second)), clients: users, next: failsLate},
		{name: "five backends fail", layout: fiveBehindFront, clients: crowd, next: always(500), maxErrorSpan: 20 * time.Second, says: []string{"change of shop_app"}},
		{name: "five backends fail, few clients", layout: fiveBehindFront, clients: singlePageUsers, next: always(500), maxErrorSpan: 20 * time.Second},
		{name: "two backends fail", layout: behindFront(replicas(2)), clients: users, next: always(500), maxErrorSpan: 20 * time.Second},
		{name: "five backends fail their API", layout: fiveBehindFront, clients: singlePageCrowd, next: brokenAPI},
		{name: "a changed front server delays nothing", layout: frontChangesToo, clients: users, next: always(500), maxErrorSpan: 20 * time.Second},
		{name: "a changed front server that depends on the app delays nothing", layout: frontDependsOnApp, clients: users, next: always(500), maxErrorSpan: 20 * time.Second},
	}
	uncompared := []release{
		{name: "the API fails behind a front server", layout: behindFront(), clients: singlePageUsers, next: brokenAPI, says: []string{"/api gets 500", "skein rollback shop"}},
		{name: "the API fails behind a front server that changes too", layout: frontChangesToo, clients: singlePageCrowd, next: brokenAPI},
		{name: "the API fails, stop-first", layout: routed(stopsFirst), clients: singlePageUsers, next: brokenAPI},
		{name: "the API fails, sticky", layout: routed(stickyRoute), clients: singlePageUsers, next: brokenAPI},
	}
	return slices.Concat(wanting(project.Succeeded, good), wanting(project.RolledBack, bad), wanting(project.Failed, uncompared))
}
