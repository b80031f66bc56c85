package deploy

import (
	"fmt"
	"strings"
	"time"
)

// This file generates the releases of TestMatrix.

// access is how visitors reach the changed service.
type access string

const (
	byRoute          access = "route"
	byQuietRoute     access = "quiet-route"
	byAllowlist      access = "allowlist"
	byQuietAllowlist access = "quiet-allowlist"
	byName           access = "name"
	byPool           access = "pool"
	byPort           access = "port" // Skein sees no response there, with or without a pool.
)

// scope is what a release changes.
type scope string

const (
	oneService      scope = "one"
	callerInTurn    scope = "caller-in-turn" // three backends, and then their caller, which has depends_on
	callerAtOneTime scope = "caller-at-once" // the same without depends_on
)

// novelty is what the new version does.
type novelty string

const (
	works      novelty = "works"
	warmsUp    novelty = "warms-up"    // each task fails for 8 s
	renamesAll novelty = "renames-all" // it fails the caller of the other version
	renamesAPI novelty = "renames-api" // the same, for 2 requests in 5
	crashes    novelty = "crashes"
	failsAll   novelty = "fails-all"
	failsAPI   novelty = "fails-api" // 2 requests in 5
)

func (n novelty) isGood() bool { return n != crashes && n != failsAll && n != failsAPI }

const (
	deployCommand = "deploy"
	updateCommand = "service-update"
	defaultOrder  = "default"
)

type matrixCase struct {
	command  string
	scope    scope
	access   access
	replicas int
	order    string
	novelty  novelty
	// namesPace writes out the default "parallelism: 1". It is no part of the name, since it must not change the verdict.
	namesPace bool
}

func (m matrixCase) String() string {
	return fmt.Sprintf("%s/%s/%s/%d/%s/%s", m.command, m.scope, m.access, m.replicas, m.order, m.novelty)
}

func matrixCases() (cases []matrixCase) {
	add := func(command string, changed scope, ways []access, novelties ...novelty) {
		for _, way := range ways {
			for _, replicas := range []int{1, 2, 3, 5} {
				for _, order := range []string{defaultOrder, "start-first", "stop-first"} {
					for _, n := range novelties {
						cases = append(cases, matrixCase{command: command, scope: changed, access: way, replicas: replicas, order: order, novelty: n})
					}
				}
			}
		}
	}

	everyWay := []access{byRoute, byQuietRoute, byAllowlist, byQuietAllowlist, byName, byPool, byPort}
	add(deployCommand, oneService, everyWay, works, crashes, failsAll, failsAPI)
	add(updateCommand, oneService, []access{byRoute, byName, byPool, byPort}, works, crashes, failsAll, failsAPI)

	for _, changed := range []scope{callerInTurn, callerAtOneTime} {
		add(deployCommand, changed, []access{byName, byPool}, works, warmsUp, renamesAll, renamesAPI, crashes, failsAll, failsAPI)
	}
	return cases
}

func (m matrixCase) hasCaller() bool { return m.access == byName || m.access == byPool }

// subject names the service whose serving tasks are counted.
func (m matrixCase) subject() string {
	if m.hasCaller() || m.access == byPort {
		return "app"
	}
	return "web"
}

// compose returns the file of the version v1 or v2.
func (m matrixCase) compose(version string) string {
	image := version
	if m.novelty == crashes && version == "v2" {
		image = "crash"
	}

	file := "services:\n" + m.service(m.subject(), image)
	switch {
	case m.scope != oneService:
		file += m.service("pages", version) + m.service("search", version)
		file += "  web:\n    image: front-" + version + "\n    routes: [a.test:80]\n"
	case m.hasCaller():
		file += "  web:\n    image: front\n    routes: [a.test:80]\n"
	}

	if m.scope == callerInTurn {
		file += "    depends_on: [app, pages, search]\n"
	}
	return file
}

func (m matrixCase) service(name, image string) string {
	reached := "expose: [80]"
	switch m.access {
	case byRoute, byQuietRoute:
		reached = "routes: [a.test:80]"
	case byAllowlist, byQuietAllowlist:
		reached = "routes: [{host: a.test, port: 80, allow: 10.0.0.0/8}]"
	case byPort:
		reached = `ports: ["8080:80"]`
	}

	var settings []string
	if m.order != defaultOrder {
		settings = append(settings, "order: "+m.order)
	}
	if m.namesPace {
		settings = append(settings, "parallelism: 1")
	}

	text := fmt.Sprintf("  %s:\n    image: %s\n    %s\n    deploy:\n      replicas: %d\n", name, image, reached, m.replicas)
	if len(settings) > 0 {
		text += "      update_config: {" + strings.Join(settings, ", ") + "}\n"
	}
	return text
}

func (m matrixCase) clients() []client {
	if m.access == byQuietRoute || m.access == byQuietAllowlist {
		return nil
	}
	return []client{{path: "/", perSecond: 4}, {path: "/search", perSecond: 2}, {path: "/api", perSecond: 4}}
}

func (m matrixCase) backendOf(v visit) string {
	switch {
	case m.scope == oneService, v.path == "/api":
		return "shop_app"
	case v.path == "/search":
		return "shop_search"
	}
	return "shop_pages"
}

func (m matrixCase) respond(v visit) reply {
	isNew := v.image == "v2"
	versionsDiffer := v.caller != "front-"+v.image

	fails := map[novelty]bool{
		warmsUp:    isNew && v.age < 8*time.Second,
		renamesAll: versionsDiffer,
		renamesAPI: versionsDiffer && v.path == "/api",
		failsAll:   isNew,
		failsAPI:   isNew && v.path == "/api",
	}
	if fails[m.novelty] {
		return serverError
	}
	return okay
}
