package deploy

import (
	"slices"
	"time"

	"skein/manager/api/project"
)

// callerOfCheckedApp has a changing caller without a health check in front of three backends with one. The digest may be empty.
func callerOfCheckedApp(digest string, options ...option) layout {
	checked := with(`"TaskTemplate":{"ContainerSpec":{"Healthcheck":{"Test":["CMD","true"]}}}`)
	options = append(options, after("app", project.Healthy))

	return func(image string) []project.Service {
		return []project.Service{routedWeb("front-"+image+digest, options...), app("app", image, replicas(3), checked)}
	}
}

// renamedAPI fails the callers of the other version.
func renamedAPI(status int) func(time.Duration, visit) reply {
	return inBoth(always(status).at("/api").when(func(v visit) bool { return v.caller != "front-"+v.image }))
}

// callerReleases change a caller together with its backends.
func callerReleases() []release {
	const cure = "straight to shop_app"

	changed := callerOfCheckedApp("")
	changedStopFirst := callerOfCheckedApp("", stopsFirst)
	retagged := callerOfCheckedApp(frontDigest)
	visitors := []client{{path: "/", perSecond: 6}, {path: "/api", perSecond: 4}}
	slowStart := always(502).untilAge(40)

	good := []release{
		{name: "a rename that shows as 502", layout: changed, both: renamedAPI(502)},
		{name: "a rename with a slow caller", layout: changed, both: renamedAPI(500), nextCaller: slowStart},
		{name: "a rename with a slow caller, stop-first", layout: changedStopFirst, both: renamedAPI(500), nextCaller: slowStart},
		{name: "a rename with a caller that is slow on one path", layout: changed, both: renamedAPI(500), nextCaller: slowStart.at("/api")},
		{name: "a rename that shows as 502, with a slow caller", layout: changed, both: renamedAPI(502), nextCaller: slowStart},
		{name: "a rename that shows as 502, with a slow caller, stop-first", layout: changedStopFirst, both: renamedAPI(502), nextCaller: slowStart},
		{name: "a rename that shows as 502, with two slow callers", layout: callerOfCheckedApp("", replicas(2)), both: renamedAPI(502), nextCaller: slowStart},
		{name: "a caller that is slow on one path has a long monitor time", layout: callerOfCheckedApp("", monitorOf(time.Minute)),
			both: renamedAPI(502), nextCaller: slowStart.at("/api")},
		{name: "a retagged caller", layout: retagged},
		{name: "backends warm up behind a retagged caller", layout: retagged, next: always(500).untilAge(8)},
	}
	bad := []release{
		{name: "backends fail behind a changed caller", layout: changed, next: always(500), says: []string{cure}},
		{name: "a caller without a health check buys its backends no time", layout: changed, next: always(502).at("/api"),
			maxErrorSpan: 45 * time.Second, says: []string{cure}},
		{name: "backends fail behind a retagged caller", layout: retagged, next: always(500), maxFailed: 50, maxErrorSpan: 20 * time.Second},
	}

	releases := slices.Concat(wanting(project.Succeeded, good), wanting(project.RolledBack, bad))
	for i := range releases {
		releases[i].clients = visitors
	}
	return releases
}
