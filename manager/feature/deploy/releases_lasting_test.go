package deploy

import (
	"slices"
	"time"

	"skein/manager/api/project"
)

// halfOfUsersLeave lowers the rate of successful requests without any fault.
func halfOfUsersLeave(p *proxies) {
	p.locked(func() {
		p.clients = slices.Clone(p.clients)
		for i := range p.clients {
			p.clients[i].perSecond /= 2
		}
	})
}

// lastingReleases fail less than half of the requests, and leave no old task to compare with.
func lastingReleases() []release {
	single := routed(stopsFirst)
	visitors := []client{{path: "/", perSecond: 12}, {path: "/api", perSecond: 6}}
	brokenAPI := always(500).at("/api")
	alwaysBroken := append([]client{{path: "/feed", perSecond: 8}}, visitors...)

	shortOutageAndBrokenFeed := func(sinceDeploy time.Duration, v visit) reply {
		if v.path == "/feed" {
			return serverError
		}
		return outage(1, 13)(sinceDeploy, v)
	}

	good := []release{
		{name: "a third has always failed, and users leave", clients: visitors, both: inBoth(brokenAPI), during: halfOfUsersLeave, maxTime: 12 * time.Second},
		{name: "a third has always failed, and an outage ends in time", clients: alwaysBroken, both: shortOutageAndBrokenFeed},
		{name: "a third fails while it warms up", clients: visitors, next: brokenAPI.untilAge(12)},
		{name: "a crawler makes a third fail", clients: visitors, joins: []client{{path: "/feed", perSecond: 9}}, both: brokenFeed},
	}
	missed := []release{
		{name: "a sixth keeps failing", clients: []client{{path: "/", perSecond: 15}, {path: "/api", perSecond: 3}}, next: brokenAPI, says: []string{"/api gets 500"}},
	}
	bad := []release{
		{name: "a third keeps failing", clients: visitors, next: brokenAPI, says: []string{"requests keep failing", "skein rollback shop"}},
		{name: "a third of the requests that used to succeed keep failing", clients: alwaysBroken, both: brokenFeed, next: brokenAPI},
	}

	releases := slices.Concat(wanting(project.Succeeded, good), wanting(project.Succeeded, missed), wanting(project.Failed, bad))
	for i := range releases {
		releases[i].layout = single
	}
	return releases
}
