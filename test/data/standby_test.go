package data

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	wire "skein/manager/api/volume"
	"skein/test/lib/lab"
)

var (
	allFaults = flag.Bool("all-faults", false, "kill the database's node and cut it off too, not only stop its daemon")
	outage    = flag.Duration("outage", 12*time.Second, "for how long all managers are stopped")
)

const standbyStack = `services:
  db:
    image: postgres:local
    command: [/serve]
    stop_signal: SIGINT
    stop_grace_period: 1m
    ports: ["0.0.0.0:5432:5432"]
    volumes: ["pg:/data", "notes:/notes"]
    healthcheck: {test: [CMD, /pg/pg_isready, -h, /tmp], interval: 1s, start_period: 5m}
    deploy:
      placement: {constraints: [node.role==worker]}
      update_config: {monitor: 1s}
volumes:
  pg:
    x-skein:
      standby: {every: 2s, failover: 10s, freeze: 5s}
  notes:
`

// TestStandby follows docs/guides/standby.md.
func TestStandby(t *testing.T) {
	lab.NeedRoot(t)
	t.Parallel()
	s := &shop{t: t, programs: programs(t), dir: t.TempDir(), times: map[int]time.Time{}}
	s.Lab = lab.New(t, "sb", 1, 2)
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin", image(t), "postgres:local")
	s.must(os.WriteFile(filepath.Join(s.dir, "compose.yaml"), []byte(standbyStack), 0o600))
	s.do(manager, "succeeded", "deploy", "--yes", "shop")
	s.do(manager, "", "exec", "shop_db", "--", "sh", "-c", "echo noted >/notes/note")
	s.sql("create table orders (id int primary key)")
	s.fill()

	ctx, cancel := context.WithCancel(t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer cancel()
	client.Go(func() { s.write(ctx) })
	node, container := s.check()
	s.awaitStandby(node)
	s.withoutManagers(container)

	s.do(manager, "Nothing is lost", "node", "update", "--availability", "drain", "--move-volumes", s.hostname(node))
	if left := s.do(node, "", "volume", "ls", "-q"); left != "" {
		t.Errorf("the move has left %s", left)
	}
	s.do(manager, "", "node", "update", "--availability", "active", s.hostname(node))
	for _, f := range s.faults() {
		t.Logf("=== %s", f.name)
		node, container = s.check()
		s.awaitStandby(node)
		s.failOver(f, node, container)
	}
	node, _ = s.check()
	s.do(manager, "noted", "exec", "shop_db", "--", "cat", "/notes/note")
	s.awaitStandby(node)
	s.do(manager, "Nothing is lost", "volume", "failover", volume)
	if now, _ := s.check(); now == node {
		t.Error("the database has stayed on its node")
	}
}

// fault takes a node away, and brings it back.
type fault struct {
	name       string
	begin, end func(node int) error
}

func (s *shop) faults() []fault {
	signal := func(sig syscall.Signal) func(int) error {
		return func(node int) error { return syscall.Kill(s.Nodes[node].PID, sig) }
	}
	all := []fault{
		{"the daemon stops", signal(syscall.SIGSTOP), signal(syscall.SIGCONT)},
		{"cut off", func(node int) error { return s.Cut(s.Nodes[node]) }, func(node int) error { return s.Heal(s.Nodes[node]) }},
		{"killed", func(node int) error { return s.Kill(s.Nodes[node]) }, func(node int) error { return s.Start(s.t.Context(), s.Nodes[node]) }},
	}
	if *allFaults {
		return all
	}
	return all[:1]
}

// awaitStandby waits for a copy from after the call, and for the lease.
func (s *shop) awaitStandby(node int) {
	s.t.Helper()
	since := time.Now()
	s.Eventually(5*lab.Patience, "a standby copy with a lease", func() (bool, string) {
		out, _ := s.try(manager, "volume", "inspect", "--cluster", "--format", "{{json .Standby}}", volume)
		var got wire.Standby
		if json.Unmarshal([]byte(out), &got) == nil && got.Node == s.hostname(otherWorker(node)) && got.Failover > 0 && got.Time.After(since) {
			s.t.Logf("standby copy: %s", out)
			return true, ""
		}
		time.Sleep(200 * time.Millisecond) // each try is a process
		return false, out
	})
	s.do(manager, "standby, ", "volume", "ls", "--cluster")
}

// withoutManagers stops them for longer than a lease. The database must run on.
func (s *shop) withoutManagers(container string) {
	s.t.Helper()
	pid := s.Nodes[manager].PID
	s.must(syscall.Kill(pid, syscall.SIGTERM))
	s.Eventually(lab.Patience, "the manager has ended", func() (bool, string) { return !alive(pid), "it runs" })
	time.Sleep(*outage) // the fault
	if _, now := s.check(); now != container {
		s.t.Error("the database was restarted while the managers were away")
	}
	s.must(s.Start(s.t.Context(), s.Nodes[manager]))
	s.poll("all nodes are back", func() (bool, string) {
		out, _ := s.try(manager, "node", "ls", "--format", "{{.Status}}")
		return strings.Count(out, "Ready") == len(s.Nodes), out
	})
}

func alive(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(stat), ") Z ")
}

// started returns when the database's container on a node was started.
func (s *shop) started(node int) (at time.Time) {
	s.t.Helper()
	s.poll("the database starts on "+s.hostname(node), func() (bool, string) {
		id, _ := s.try(node, "ps", "-q", "--filter", "name=shop_db")
		out, _ := s.try(node, "inspect", "--format", "{{.State.StartedAt}}", strings.TrimSpace(id))
		var err error
		at, err = time.Parse(time.RFC3339Nano, strings.TrimSpace(out))
		return err == nil, out
	})
	return at
}

var statedMoment = regexp.MustCompile(`written after (\S+) is only in the spare`)

func (s *shop) failOver(f fault, node int, container string) {
	s.t.Helper()
	pid, err := strconv.Atoi(strings.TrimSpace(s.do(node, "", "inspect", "--format", "{{.State.Pid}}", container)))
	s.must(err)
	began := time.Now()
	s.must(f.begin(node))
	s.Eventually(lab.Patience, "the old database has ended", func() (bool, string) { return !alive(pid), "it runs" })
	ended, started := time.Now(), s.started(otherWorker(node))
	if s.t.Logf("the old database ended after %v, and the new one started after %v", ended.Sub(began), started.Sub(began)); started.Before(ended) {
		s.t.Error("there were two writers")
	}
	if *allFaults { // alerts take half a minute
		s.until(manager, "is only in the spare copy on node "+s.hostname(node), "alert", "ls")
	}
	moment, err := time.Parse(time.RFC3339, statedMoment.FindStringSubmatch(s.do(manager, "", "volume", "inspect", "--cluster", volume))[1])
	if s.must(err); began.Sub(moment) > time.Minute {
		s.t.Errorf("the stated moment is %v before the fault", began.Sub(moment))
	}
	s.writing.Lock()
	s.rows = slices.DeleteFunc(s.rows, func(id int) bool { return s.times[id].After(moment) && s.times[id].Before(started) })
	s.writing.Unlock()
	s.must(f.end(node))
	s.awaitOneServer(node)
	s.do(node, volume, "volume", "ls")
}

// awaitOneServer waits until a node that is back has ended its task.
func (s *shop) awaitOneServer(node int) {
	s.t.Helper()
	s.until(manager, "ready", "node", "inspect", "--format", "{{.Status.State}}", s.hostname(node))
	s.poll("the old node has ended its task", func() (bool, string) {
		nodes, _ := s.servers()
		return len(nodes) == 1, fmt.Sprint(nodes)
	})
}
