package data

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"skein/test/lib/lab"
)

// Each development node has its own /run, which is a system path like /etc.
const systemPathsStack = `x-deploy: &deploy
  update_config: {monitor: 100ms}
  rollback_config: {monitor: 100ms}
  restart_policy: {delay: 200ms}
x-app: &app
  image: plain:1
  init: true
  command: [sleep, "99999"]
  environment: [VERSION]
  deploy: *deploy
services:
  certs:
    <<: *app
    volumes: ["/run/certs:/data"]
    deploy: {<<: *deploy, labels: {skein.rebalance: "on"}}
  dns:
    <<: *app
    volumes: ["/run/dns:/data"]
    ports: [{target: 53, published: 5353, mode: host}]
    healthcheck: {test: [CMD, ls], interval: 1s}
  bound: {<<: *app, volumes: ["bound:/data"]}
  overlapping:
    <<: *app
    volumes: ["/run/overlapping:/data"]
    ports: [{target: 80, published: 8080, mode: host}]
    deploy: {<<: *deploy, update_config: {monitor: 100ms, order: start-first}}
volumes:
  bound: {driver_opts: {type: none, o: bind, device: /run/bound}}
`

var stayingServices = []string{"certs", "dns", "bound"}

// TestSystemPaths has 0.13.0 start all services on one of three nodes, so that the spread alone would move each of them.
func TestSystemPaths(t *testing.T) {
	t.Parallel()
	s := newSiteOfBinary(t, releaseOfLevel12.binary(t), "sp", 2)
	s.allowSlowRestarts()
	s.deploySystemPathsOnWorker()
	first := s.nodeOfReplica("dns")

	s.Binary = lab.Binary(t)
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"upgrade", func() { s.install(s.Binary, s.Nodes...) }},
		{"deploy", func() {
			s.deployVersion("2")
			s.awaitMove("overlapping", first)
		}},
		{"deploy of another version", func() { s.deployVersion("3") }},
		{"second deploy", s.deployChangesNothing},
		{"rollback", func() { s.do(manager, "", "service", "rollback", "shop_dns") }},
		{"stop and start", s.stopAndStartShop},
	} {
		t.Logf("=== %s", step.name)
		step.do()
		for _, service := range stayingServices {
			s.awaitValue(dataKind{service: service}, service)
		}
	}

	s.until(manager, "shop_certs", "rebalance", "--apply", "shop_certs")
	s.awaitMove("certs", first)

	s.do(manager, "", "node", "update", "--availability", "pause", s.hostname(manager))
	s.do(manager, "", "node", "update", "--availability", "drain", s.hostname(first))
	s.awaitMove("dns", first)
	s.do(manager, "", "node", "update", "--availability", "active", s.hostname(manager))

	second := s.nodeOfReplica("dns")
	s.must(s.Kill(s.Nodes[second]))
	s.awaitMove("dns", second)
}

func (s *site) deploySystemPathsOnWorker() {
	s.importBusybox("plain:1")
	s.writeFiles(s.dir, map[string]string{"compose.yaml": systemPathsStack})
	for _, node := range s.Nodes {
		for _, folder := range []string{"certs", "dns", "bound", "overlapping"} {
			s.must(os.Mkdir(fmt.Sprintf("/proc/%d/root/run/%s", node.PID, folder), 0o755))
		}
	}

	setOthers := func(availability string) {
		for _, node := range []int{manager, 2} {
			s.do(manager, "", "node", "update", "--availability", availability, s.hostname(node))
		}
	}
	setOthers("pause")
	s.deployVersion("1")
	setOthers("active")

	for _, service := range stayingServices {
		s.writeValue("shop_"+service, "/data/value", service)
	}
}

func (s *site) deployChangesNothing() {
	// A start-first deploy returns while the old task may still be stopping.
	var before []string
	s.poll("one container of shop_overlapping is left", func() (bool, string) {
		before = s.allContainers()
		return strings.Count(strings.Join(before, " "), "shop_overlapping.") == 1, fmt.Sprint(before)
	})

	s.do(manager, "No changes", "deploy", "--yes", "shop")
	if now := s.allContainers(); !slices.Equal(now, before) {
		s.t.Errorf("the containers are %v, and were %v", now, before)
	}
}

func (s *site) nodeOfReplica(service string) int {
	return slices.Index(s.Nodes, s.awaitReplicas(dataKind{service: service}, 1)[0].node)
}

func (s *site) awaitMove(service string, from int) {
	s.t.Helper()
	s.poll(service+" has left "+s.hostname(from), func() (bool, string) {
		running := s.replicas()[service]
		return len(running) == 1 && running[0].node != s.Nodes[from], fmt.Sprint(running)
	})
}
