package data

import (
	"context"
	"flag"
	"strings"
	"sync"
	"testing"
	"time"

	"skein/test/lib/lab"
)

var allCuts = flag.Bool("all-cuts", false, "cut the database's node off for 5, 10 and 15 s, not only for 8")

// TestPostgreSQL plays its steps on one cluster. After each, all rows are there, the indexes are sound, and there have never been two servers.
func TestPostgreSQL(t *testing.T) {
	lab.NeedRoot(t)
	t.Parallel()
	s := &shop{t: t, programs: programs(t), dir: t.TempDir(), service: "db"}
	s.Lab = lab.New(t, "pg", 1, 2)
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin", image(t), "postgres:local")
	s.deploy("created empty")
	s.sql("create table if not exists orders (id int primary key)")
	key := s.do(manager, "age1", "swarm", "recovery-key", "recovery.key")
	s.do(manager, "", "swarm", "backup", "--recovery-key", strings.TrimSpace(key), "old.backup")

	ctx, cancel := context.WithCancel(t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer cancel()
	client.Go(func() { s.write(ctx) })
	node, container := s.check()
	for _, step := range []struct {
		name  string
		do    func(s *shop, node int)
		stays bool // the container
	}{
		{"start-first", func(s *shop, _ int) { s.deploy("shop_db stop-first") }, false},
		{"rename", rename, false},
		{"stack rm and deploy", removeStack, false},
		{"partitions", cut, true},
		{"drain", drain, false},
		{"rejoin", rejoin, false},
		{"prune, and a restore in place", replace, false},
		{"a drill on a spare machine", drill, true},
		{"an old backup of the cluster", restoreCluster, false},
		{"a dead machine", loseMachine, false},
		{"restarts after the restore", func(s *shop, _ int) { s.RestartManagersAndCutPower() }, false},
	} {
		t.Logf("=== %s", step.name)
		step.do(s, node)
		before := container
		if node, container = s.check(); step.stays && container != before {
			t.Errorf("%s: the database was restarted", step.name)
		}
	}
	s.do(manager, "Deleting volume "+volume, "stack", "rm", "--volumes", "shop")
	if left := s.do(node, "", "volume", "ls", "-q"); left != "" {
		t.Errorf("after stack rm --volumes: %s", left)
	}
}

func (s *shop) hostname(node int) string { return s.Name + "-" + s.Nodes[node].Name }

func (s *shop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// otherWorker is the one of the two that is not this one.
func otherWorker(node int) int { return 3 - node }

func rename(s *shop, _ int) {
	s.service = "postgres"
	if plan := s.deploy("shop_postgres"); strings.Contains(plan, "created empty") {
		s.t.Error("the plan announces an empty volume")
	}
}

// removeStack leaves the other worker as the one that a scheduler would choose.
func removeStack(s *shop, node int) {
	s.do(manager, volume, "stack", "rm", "shop")
	s.do(manager, "", "service", "create", "-d", "--name", "ballast", "--replicas", "2", "--constraint", "node.hostname=="+s.hostname(node), s.Image("v1"))
	s.until(manager, "2/2", "service", "ls")
	s.deploy("succeeded")
	s.do(manager, "", "service", "rm", "ballast")
}

func cut(s *shop, node int) {
	times := []time.Duration{8 * time.Second}
	if *allCuts {
		times = []time.Duration{5 * time.Second, 10 * time.Second, 15 * time.Second}
	}
	for _, d := range times {
		s.must(s.Cut(s.Nodes[node]))
		time.Sleep(d) // the fault
		s.must(s.Heal(s.Nodes[node]))
		s.until(manager, "ready", "node", "inspect", "--format", "{{.Status.State}}", s.hostname(node))
		s.check()
	}
}

func drain(s *shop, node int) {
	s.do(manager, volume, "node", "update", "--availability", "drain", s.hostname(node))
	s.until(manager, "skein volume mv "+volume, "service", "ps", "--no-trunc", "shop_"+s.service)
	s.until(manager, "", "volume", "mv", volume, s.hostname(otherWorker(node)))
	s.do(manager, "", "node", "update", "--availability", "active", s.hostname(node))
}

func rejoin(s *shop, node int) {
	old := strings.TrimSpace(s.do(manager, "", "node", "inspect", "--format", "{{.ID}}", s.hostname(node)))
	s.do(node, "", "swarm", "leave")
	s.until(manager, "down", "node", "inspect", "--format", "{{.Status.State}}", old)
	if out, err := s.try(manager, "node", "rm", old); err == nil || !strings.Contains(out, volume) {
		s.t.Fatalf("node rm without --force: %v, %s", err, out)
	}
	s.do(manager, volume, "node", "rm", "--force", old)
	s.until(manager, "skein volume restore "+volume, "alert", "ls")
	s.must(s.Join(s.t.Context(), s.Nodes[node]))
}

func replace(s *shop, node int) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.do(manager, "", "volume", "backup", "--pause", volume, "pg.tar.zst")
	s.sql("delete from orders")
	s.do(manager, "This is a second copy", "volume", "restore", volume, "pg.tar.zst")
	s.do(manager, "", "volume", "rm", "--node", s.hostname(manager), volume)
	s.do(manager, "kept as volume "+volume+".before-", "volume", "restore", "--replace", volume, "pg.tar.zst")
	s.do(manager, "", "service", "scale", "shop_"+s.service+"=0")
	s.poll("no container is left", func() (bool, string) {
		s.do(node, "", "container", "prune", "--force")
		left := s.do(node, "", "ps", "--all", "-q", "--filter", "name=shop_")
		return left == "", left
	})
	s.do(node, "", "volume", "prune", "--force", "--all")
	spares := s.do(node, volume+".before-", "volume", "ls", "-q", "--filter", "name="+volume+".before-")
	for _, spare := range strings.Fields(spares) {
		s.do(node, "", "volume", "rm", spare)
	}
	s.do(manager, "", "service", "scale", "shop_"+s.service+"=1")
}

func drill(s *shop, _ int) {
	_, err := s.Spare(s.t.Context(), "worker")
	s.must(err)
	spare := len(s.Nodes) - 1
	s.do(spare, "Nothing was changed", "swarm", "restore", "--check", "--recovery-key", "recovery.key", "old.backup")
	s.must(s.Cut(s.Nodes[manager])) // a restore that reaches a leader is refused
	s.do(spare, "restored", "swarm", "restore", "--recovery-key", "recovery.key", "old.backup")
	s.until(spare, "wait for their former managers", "swarm", "recovery")
	s.must(s.Heal(s.Nodes[manager]))
	s.until(manager, "a copy of this cluster", "alert", "ls")
	s.check()
	s.do(spare, "", "swarm", "leave", "--force")
}

// restoreCluster goes back to a state in which the service has its first name, and its volume is on the other worker, under that one's first id.
func restoreCluster(s *shop, _ int) {
	s.do(manager, "", "swarm", "leave", "--force")
	s.do(manager, "restored", "swarm", "restore", "--recovery-key", "recovery.key", "old.backup")
	s.service = "db"
	s.do(manager, "", "swarm", "recovery", "take-over")
	s.until(manager, "shop_postgres", "swarm", "recovery")
	s.do(manager, "shop_postgres", "swarm", "recovery", "confirm")
}

// loseMachine keeps the client still from the backup on: what is written after one is lost with the machine.
func loseMachine(s *shop, node int) {
	s.writing.Lock()
	defer s.writing.Unlock()
	id := strings.TrimSpace(s.do(node, "", "info", "--format", "{{.Swarm.NodeID}}"))
	s.do(manager, "", "volume", "backup", "--pause", volume, "pg.tar.zst")
	s.must(s.Kill(s.Nodes[node]))
	s.until(manager, "volume "+volume+" is on node "+s.hostname(node), "alert", "ls")
	s.do(manager, s.hostname(otherWorker(node)), "volume", "restore", volume, "pg.tar.zst")
	s.do(manager, "", "node", "rm", "--force", id)
}
