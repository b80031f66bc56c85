package data

import (
	"slices"
	"testing"
	"time"

	"skein/test/lib/lab"
)

const oldStack = `
x-app: &app
  init: true
  command: [sleep, "99999"]
  deploy:
    placement: {constraints: [node.role==worker]}
    update_config: {monitor: 1s}
services:
  wiki: {<<: *app, image: "declares:1"}
  web: {<<: *app, image: "${WEB_IMAGE}"}
`

// oldStackWithDatabase has a lease of oldStackLease.
const oldStackWithDatabase = oldStack + `
  db: {<<: *app, image: "plain:1", volumes: ["pg:/data"]}
volumes:
  pg: {x-skein: {standby: {every: 2s, failover: 10s, freeze: 5s}}}
`

const oldStackLease = 10 * time.Second

// TestStackOfFeatureLevel9 upgrades a cluster of 0.9.0 by hand, the manager first. Its workers keep their tasks and leases while they are
// held back. Afterwards a task waits for the anonymous volume that it has got in a failover, and none for one that its image has dropped.
func TestStackOfFeatureLevel9(t *testing.T) {
	t.Parallel()
	const first, second = 1, 2
	s := newSiteOfBinary(t, releaseOfLevel9.binary(t), "os", 2)
	s.separateDisks()
	s.importBusybox("plain:1")
	s.importBusybox("declares:1", "VOLUME /data")

	setAvailability := func(node int, availability string) {
		s.do(manager, "", "node", "update", "--availability", availability, s.hostname(node))
	}
	deploy := func(file, webImage string) {
		s.writeFiles(s.dir, map[string]string{"compose.yaml": file})
		s.Setenv("WEB_IMAGE", webImage)
		s.do(manager, "succeeded", "deploy", "--yes", "shop")
	}

	t.Log("=== under 0.9.0 a failover leaves anonymous volumes behind")
	setAvailability(second, "pause")
	deploy(oldStack, "declares:1")
	s.writeValue("shop_wiki", "/data/page", "outdated")
	setAvailability(second, "active")
	s.must(s.Kill(s.Nodes[first]))
	s.awaitMove("wiki", first)
	s.awaitMove("web", first)
	s.writeValue("shop_wiki", "/data/page", "current")
	s.writeValue("shop_web", "/data/page", "dropped")

	t.Log("=== an image drops its volume, and a database gets a lease")
	deploy(oldStackWithDatabase, "plain:1")
	s.must(s.Start(t.Context(), s.Nodes[first]))
	s.awaitNodes()
	s.awaitStandby(second)
	s.allowSlowRestarts()

	containers := s.allContainers()
	wantSameContainers := func(when string) {
		t.Helper()
		if now := s.allContainers(); !slices.Equal(now, containers) {
			t.Fatalf("%s, the containers are %v; before: %v", when, now, containers)
		}
	}

	t.Log("=== the workers are held back, and only the leader can renew the lease")
	s.Binary = lab.Binary(t)
	s.launchWith(s.Binary)
	s.stop(s.Nodes[manager])
	s.must(s.Start(t.Context(), s.Nodes[manager]))
	s.until(manager, "skein upgrade --node "+s.hostname(second), "volume", "inspect", "--cluster", "--format", "{{.Standby.Problem}}", volume)
	s.fails("skein upgrade --node", "volume", "mv", "shop_pg", s.hostname(first))
	s.stop(s.Nodes[first])
	time.Sleep(oldStackLease * 3 / 2) // the fault: the witness is away

	t.Log("=== the workers are upgraded")
	s.must(s.Start(t.Context(), s.Nodes[first]))
	wantSameContainers("while a worker is held back")
	s.install(s.Binary, s.Nodes[second])
	s.awaitStandby(second)
	wantSameContainers("after the upgrade")
	s.do(manager, "current", "exec", "shop_wiki", "--", "cat", "/data/page")

	t.Log("=== the next failover")
	s.must(s.Kill(s.Nodes[second]))
	s.awaitMove("web", second)
	s.do(manager, s.hostname(second), "service", "ps", "--filter", "desired-state=running", "--format", "{{.Node}}", "shop_wiki")
	s.must(s.Start(t.Context(), s.Nodes[second]))
	s.until(manager, "current", "exec", "shop_wiki", "--", "cat", "/data/page")
}
