package data

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/cmd/dev"
	"skein/manager/api"
	"skein/test/lib/lab"
)

// failedOverStack has an anonymous volume, and no grace period of its own.
const failedOverStack = `services:
  app: {image: "base:1", init: true, command: [sleep, "99999"], volumes: [/data], deploy: {update_config: {monitor: 1s}}}
`

const (
	handManagers = 3
	heldWorker   = handManagers
	// heldFor is several times the node.down-hold and the grace period that the test sets.
	heldFor = 12 * time.Second
)

// TestUpgradeByHand takes 0.9.0 straight to this build: the managers one at a time, and the worker much later.
func TestUpgradeByHand(t *testing.T) {
	t.Parallel()
	former, current := releaseOfLevel9.binary(t), lab.Binary(t)
	s := newShopOfBinary(t, former, "bh", handManagers, 1)
	s.do(manager, "", "cluster", "set", "node.down-grace=5m")
	s.buildApp()
	s.failOverOntoWorker()
	s.do(manager, "succeeded", "deploy", "--yes", "shop")
	s.createSite("--route", "site.test:8080", "--label", "skein.routes.https=off")
	data := s.firsts(storedFiles...)
	containers := s.allContainers()

	t.Log("=== the managers, each time the one that leads")
	stopTraffic := s.sendTraffic(s.Nodes[heldWorker:], sitePort, routePort)
	s.upgradeLeaders(current)
	s.Binary = current
	s.until(manager, atMinLevel, "swarm", "upgrade")

	t.Log("=== the worker is held")
	s.wantWorkerHeld()
	stopTraffic()
	s.wantContainers(containers, "with a held worker")

	t.Log("=== the worker's own upgrade")
	s.upgradeHeldWorker(current)
	s.awaitNodes()
	s.awaitSite(s.Nodes, sitePort, routePort)
	s.poll("the alert has ended", func() (bool, string) {
		out, err := s.try(manager, "alert", "ls")
		return err == nil && !strings.Contains(out, "node-too-old"), out
	})
	s.until(manager, "", "swarm", "upgrade", "--finish")
	s.do(manager, "", "deploy", "--yes", "shop")
	s.do(manager, "", "deploy", "--yes", "-f", "early.yaml", "early")
	s.wantContainers(containers, "after the upgrade and unchanged deploys")

	t.Log("=== new tasks find their anonymous volumes")
	s.do(manager, "", "service", "update", "--quiet", "--force", "early_app")
	s.do(manager, "after the failover", "exec", "early_app", "--", "cat", "/data/value")
	s.redeploy("2", data, storedFiles...)

	t.Log("=== an old machine cannot join")
	s.Cluster.Binary = former
	if _, err := s.Add(t.Context(), "worker"); err == nil || !strings.Contains(err.Error(), api.PreviousRelease) {
		t.Errorf("the join of an old machine: %v, want a refusal that names release %s", err, api.PreviousRelease)
	}
}

// failOverOntoWorker starts early_app on the first manager, and moves it to the worker. A stale anonymous volume stays behind.
func (s *shop) failOverOntoWorker() {
	setAvailability := func(availability string, nodes ...int) {
		for _, node := range nodes {
			s.do(manager, "", "node", "update", "--availability", availability, s.hostname(node))
		}
	}
	write := func(node int, value string) {
		var container string
		s.poll("early_app runs on "+s.hostname(node), func() (bool, string) {
			out, err := s.try(node, "ps", "-q", "--filter", "name=early_app")
			container = strings.TrimSpace(out)
			return err == nil && container != "", out
		})
		s.do(node, "", "exec", container, "sh", "-c", "echo "+value+" >/data/value")
	}

	s.writeFiles(s.dir, map[string]string{"early.yaml": failedOverStack})
	setAvailability("pause", 1, 2, heldWorker)
	s.do(manager, "succeeded", "deploy", "--yes", "-f", "early.yaml", "early")
	write(manager, "stale")

	setAvailability("active", heldWorker)
	setAvailability("drain", manager)
	write(heldWorker, "after the failover")
	setAvailability("active", manager, 1, 2)
}

// upgradeLeaders upgrades all managers. Each restart forces an election, after which an old manager must lead while there is one.
func (s *shop) upgradeLeaders(binary string) {
	old := slices.Clone(s.Nodes[:handManagers])
	for len(old) > 0 {
		leader := s.awaitLeaderAmong(old)
		s.until(slices.Index(s.Nodes, leader), "has feature level 9", "swarm", "upgrade")

		s.restartWith(binary, leader)
		old = slices.DeleteFunc(old, func(n *dev.Node) bool { return n == leader })
	}
}

// awaitLeaderAmong waits until all managers take part, and one of the candidates leads.
func (s *shop) awaitLeaderAmong(candidates []*dev.Node) (leader *dev.Node) {
	s.t.Helper()
	s.poll("an old manager leads", func() (bool, string) {
		out, _ := s.try(slices.Index(s.Nodes, candidates[0]), "node", "ls", "--format", "{{.Hostname}} {{.Status}} {{.ManagerStatus}}")
		at := slices.IndexFunc(candidates, func(n *dev.Node) bool { return strings.Contains(out, n.Name+" Ready Leader") })
		if at < 0 || strings.Count(out, "Ready Reachable") != handManagers-1 {
			return false, out
		}
		leader = candidates[at]
		return true, ""
	})
	return leader
}

func (s *shop) wantWorkerHeld() {
	name := s.hostname(heldWorker)
	listWorkers := []string{"node", "ls", "--filter", "role=worker", "--format", "{{.Status}}"}
	s.poll("the managers are ready, and status names the worker", func() (bool, string) {
		managers, _ := s.try(manager, "node", "ls", "--filter", "role=manager", "--format", "{{.Status}}")
		status, _ := s.try(manager, "status")
		return strings.Count(managers, "Ready") == handManagers && strings.Contains(status, "skein upgrade --node "+name), managers + status
	})

	s.do(manager, "", "cluster", "set", "node.down-hold=2s", "node.down-grace=2s")
	time.Sleep(heldFor) // Nothing may happen in this time.
	s.do(manager, "Unknown", listWorkers...)
	s.until(manager, "node-too-old", "alert", "ls")
	s.do(manager, name, "alert", "ls")
}

// upgradeHeldWorker runs the command that status names. The test is its installer, and is slower than the cluster's grace period.
func (s *shop) upgradeHeldWorker(binary string) {
	const installer = "touch asked; until [ -e installed ]; do sleep 0.1; done"
	var out strings.Builder
	upgrade := s.skein(manager, "upgrade", "--node", s.hostname(heldWorker), "--monitor", "1s", "--exec", installer, binary)
	upgrade.Stdout = &out
	upgrade.Stderr = &out
	s.must(upgrade.Start())
	s.poll("skein upgrade runs its installer", func() (bool, string) {
		_, err := os.Stat(filepath.Join(s.dir, "asked"))
		return err == nil, fmt.Sprint(err)
	})

	worker := s.Nodes[heldWorker]
	s.stop(worker)
	time.Sleep(heldFor / 2) // the slow install
	s.Cluster.Binary = binary
	s.must(s.Start(s.t.Context(), worker))
	s.writeFiles(s.dir, map[string]string{"installed": ""})

	err := upgrade.Wait()
	s.t.Logf("skein upgrade\n%s", out.String())
	s.must(err)
}
