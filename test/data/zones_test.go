package data

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"skein/manager/api/alert"
	"skein/manager/api/health"
	wire "skein/manager/api/volume"
	"skein/test/lib/lab"
)

// zonesStack keeps the database and its standby apart: one node in each zone has the label.
const zonesStack = `services:
  db:
    image: postgres:local
    command: [/serve]
    stop_signal: SIGINT
    ports: ["0.0.0.0:5432:5432"]
    volumes: ["pg:/data"]
    healthcheck: {test: [CMD, /pg/pg_isready, -h, /tmp], interval: 1s, start_period: 5m}
    deploy:
      placement: {constraints: [node.labels.db==yes]}
      update_config: {monitor: 1s}
volumes:
  pg:
    x-skein:
      standby: {every: 10s, failover: 30s, freeze: 5s}
`

// Nodes 0 to 2 are the managers.
const (
	zonesOperator = 1 // survives in each case
	zonesStandby  = 3
	zonesSpare    = 4 // dies alone, for the comparison
	zonesPrimary  = 5
)

// The promises for a lost zone. Both are far above what the steps take, because timeouts and not work make up most of it.
const (
	zoneAlertLag    = 15 * time.Second // behind the alert for one dead machine
	zoneFailoverMax = time.Minute
)

var spreadServices = map[string]int{"two-a": 2, "two-b": 2, "two-c": 2, "three": 3, "four": 4}

// zonedShop runs on nine nodes. Zone b has five of them, with one manager and the database.
type zonedShop struct {
	*shop
	zoneB    []int
	receiver *receiver
}

// TestLostZone follows the example with two zones in docs/guides/zones.md.
func TestLostZone(t *testing.T) {
	lab.NeedRoot(t)

	tests := []struct {
		name        string
		losesLeader bool
	}{
		{name: "with a follower"},
		{name: "with the leader", losesLeader: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			z := newZonedShop(t, test.losesLeader)

			ctx, cancel := context.WithCancel(t.Context())
			var client sync.WaitGroup
			defer client.Wait()
			defer cancel()
			client.Go(func() { z.write(ctx) })
			z.check()

			usualDelay := z.loseOneMachine()
			z.awaitStandbyInZoneA()
			lostAt := z.loseZone(usualDelay)
			z.moveTasks()
			z.restoreZone(lostAt)
			z.rebalance()
			z.electLeader(usualDelay)
		})
	}
}

func newZonedShop(t *testing.T, losesLeader bool) *zonedShop {
	z := &zonedShop{shop: &shop{t: t, programs: programs(t), dir: t.TempDir(), times: map[int]time.Time{}, entry: zonesOperator}}
	z.Lab = lab.New(t, "zo", 3, 6)

	leader := z.leader()
	if leader == zonesOperator {
		t.Fatal("the new cluster has already changed its leader")
	}
	lostManager := 2 - leader
	if losesLeader {
		lostManager = leader
	}
	z.zoneB = []int{lostManager, zonesPrimary, 6, 7, 8}
	for node := range z.Nodes {
		z.label(node, "zone="+z.zoneOf(node))
	}

	z.receiver = newReceiver(z.shop)
	z.do(zonesOperator, "", "cluster", "set", "outbound.allow="+z.receiver.host+"/32")
	z.do(zonesOperator, "", "alert", "receiver", "set", "ops", z.receiver.url)

	z.do(zonesOperator, "sha256:", "import", "-c", "ENV PATH=/bin", image(t), "postgres:local")
	z.writeFiles(z.dir, map[string]string{"compose.yaml": zonesStack})
	z.label(zonesPrimary, "db=yes")
	z.do(zonesOperator, "succeeded", "deploy", "--yes", "shop")
	z.label(zonesStandby, "db=yes")
	z.sql("create table orders (id int primary key)")

	for name, replicas := range spreadServices {
		z.do(zonesOperator, "", "service", "create", "-d", "--name", name, "--replicas", strconv.Itoa(replicas),
			"--placement-pref", "spread=node.labels.zone", "--update-monitor", "1s", z.Image("v1"))
	}
	z.awaitReplicasIn("a", "b")
	return z
}

func (z *zonedShop) label(node int, label string) {
	z.do(zonesOperator, "", "node", "update", "--label-add", label, z.hostname(node))
}

func (z *zonedShop) zoneOf(node int) string {
	if slices.Contains(z.zoneB, node) {
		return "b"
	}
	return "a"
}

func (z *zonedShop) nodeNamed(hostname string) int {
	for node := range z.Nodes {
		if z.hostname(node) == hostname {
			return node
		}
	}
	return -1
}

func (z *zonedShop) leader() (node int) {
	z.poll("there is a leader", func() (bool, string) {
		node = z.leaderSeenBy(zonesOperator)
		return node >= 0, "none"
	})
	return node
}

// leaderSeenBy returns -1 if the node knows none.
func (z *zonedShop) leaderSeenBy(node int) int {
	out, _ := z.try(node, "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}")
	for line := range strings.Lines(out) {
		if hostname, isLeader := strings.CutSuffix(line, " Leader\n"); isLeader {
			return z.nodeNamed(hostname)
		}
	}
	return -1
}

// awaitReplicasIn waits until each spread service runs all its replicas and no more, in exactly these zones.
func (z *zonedShop) awaitReplicasIn(zones ...string) {
	z.t.Helper()
	for name, replicas := range spreadServices {
		z.poll(fmt.Sprintf("%s runs in the zones %v", name, zones), func() (bool, string) {
			out, _ := z.try(zonesOperator, "service", "ps", "-f", "desired-state=running", "--format", "{{.Node}} {{.CurrentState}}", name)
			found := map[string]bool{}
			for line := range strings.Lines(out) {
				hostname, state, _ := strings.Cut(line, " ")
				if !strings.HasPrefix(state, "Running") {
					return false, out
				}
				found[z.zoneOf(z.nodeNamed(hostname))] = true
			}
			return strings.Count(out, "\n") == replicas && slices.Equal(slices.Sorted(maps.Keys(found)), zones), out
		})
	}
}

func (z *zonedShop) awaitAllNodes() {
	z.t.Helper()
	z.poll("all nodes are back", func() (bool, string) {
		out, _ := z.try(zonesOperator, "node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}")
		return strings.Count(out, "Ready") == len(z.Nodes) && !strings.Contains(out, "Unreachable"), out
	})
	z.poll("no node-down alert is left", func() (bool, string) {
		return len(z.nodesWithAlert()) == 0, "one is"
	})
}

// nodesWithAlert returns the sorted host names for which node-down fires.
func (z *zonedShop) nodesWithAlert() (hostnames []string) {
	out, err := z.try(zonesOperator, "alert", "ls", "--format", "{{.Kind}} {{.Object}}")
	if err != nil {
		z.t.Fatalf("alert ls: %v\n%s", err, out)
	}
	for line := range strings.Lines(out) {
		if hostname, isDown := strings.CutPrefix(strings.TrimSpace(line), alert.NodeDown+" "); isDown {
			hostnames = append(hostnames, hostname)
		}
	}
	slices.Sort(hostnames)
	return hostnames
}

// loseOneMachine returns how long its alert took.
func (z *zonedShop) loseOneMachine() time.Duration {
	killedAt := time.Now()
	z.must(z.Kill(z.Nodes[zonesSpare]))
	delay := z.awaitNodeDown(killedAt).at.Sub(killedAt)
	z.t.Logf("one dead machine: the alert came after %v", delay)

	z.must(z.Start(z.t.Context(), z.Nodes[zonesSpare]))
	z.awaitAllNodes()
	z.awaitReplicasIn("a", "b")
	return delay
}

func (z *zonedShop) awaitNodeDown(since time.Time) delivery {
	z.t.Helper()
	z.Eventually(lab.Patience, "the receiver is told of node-down", func() (bool, string) {
		return len(z.receiver.nodeDownSince(since)) > 0, "it was not"
	})
	return z.receiver.nodeDownSince(since)[0]
}

func (z *zonedShop) awaitStandbyInZoneA() {
	since := time.Now()
	z.poll("a new standby copy with a lease", func() (bool, string) {
		out, _ := z.try(zonesOperator, "volume", "inspect", "--cluster", "--format", "{{json .Standby}}", volume)
		var standby wire.Standby
		err := json.Unmarshal([]byte(out), &standby)
		return err == nil && standby.Node == z.hostname(zonesStandby) && standby.Failover > 0 && standby.Time.After(since), out
	})
}

// loseZone returns when the last machine of the zone was dead.
func (z *zonedShop) loseZone(usualDelay time.Duration) (lostAt time.Time) {
	began := time.Now()
	var hostnames []string
	for _, node := range z.zoneB {
		z.must(z.Cut(z.Nodes[node])) // All at once, since each kill takes a moment.
		hostnames = append(hostnames, z.hostname(node))
	}
	for _, node := range z.zoneB {
		z.must(z.Kill(z.Nodes[node]))
	}
	lostAt = time.Now()

	servedAt := z.awaitRowAfter(lostAt)
	z.t.Logf("a lost zone: the database took a row after %v", servedAt.Sub(began))
	if servedAt.Sub(began) > zoneFailoverMax {
		z.t.Errorf("the database must serve within %v", zoneFailoverMax)
	}
	z.forgetRowsAfterCopy(began, lostAt)
	if node, _ := z.check(); node != zonesStandby {
		z.t.Errorf("the database runs on %s", z.hostname(node))
	}

	told := z.awaitNodeDown(began)
	z.t.Logf("a lost zone: the alert came after %v:\n%s", told.at.Sub(began), told.Text)
	if told.at.Sub(began) > usualDelay+zoneAlertLag {
		z.t.Errorf("the alert must come within %v of the %v for one machine", zoneAlertLag, usualDelay)
	}
	for _, hostname := range hostnames {
		if !strings.Contains(told.Text, hostname) {
			z.t.Errorf("the notification does not name %s", hostname)
		}
	}
	if got := z.nodesWithAlert(); !slices.Equal(got, hostnames) {
		z.t.Errorf("node-down fires for %v, want %v", got, hostnames)
	}

	// The nodes are held back, so nothing else has moved.
	if states := z.do(zonesOperator, "", "node", "ls", "--format", "{{.Status}}"); strings.Count(states, "Unknown") != len(z.zoneB) {
		z.t.Errorf("want %d unknown nodes", len(z.zoneB))
	}
	z.awaitReplicasIn("a", "b")
	status, _ := z.try(zonesOperator, "status")
	z.t.Logf("skein status\n%s", status)
	return lostAt
}

// awaitRowAfter returns when the first insert after a moment was acknowledged.
func (z *zonedShop) awaitRowAfter(moment time.Time) (at time.Time) {
	z.Eventually(lab.Patience, "the database takes a row", func() (bool, string) {
		z.writing.Lock()
		defer z.writing.Unlock()

		first := slices.IndexFunc(z.rows, func(id int) bool { return z.times[id].After(moment) })
		if first >= 0 {
			at = z.times[z.rows[first]]
		}
		return first >= 0, "none"
	})
	return at
}

// forgetRowsAfterCopy gives up the rows that the cluster says it has lost.
func (z *zonedShop) forgetRowsAfterCopy(faultBegan, lostAt time.Time) {
	stated := statedMoment.FindStringSubmatch(z.do(zonesOperator, "written after", "volume", "inspect", "--cluster", volume))
	copiedAt, err := time.Parse(time.RFC3339, stated[1])
	z.must(err)
	if age := faultBegan.Sub(copiedAt); age > time.Minute {
		z.t.Errorf("the standby copy was %v old", age)
	}

	z.writing.Lock()
	defer z.writing.Unlock()
	z.rows = slices.DeleteFunc(z.rows, func(id int) bool { return z.times[id].After(copiedAt) && z.times[id].Before(lostAt) })
}

func (z *zonedShop) moveTasks() {
	z.do(zonesOperator, "", "cluster", "set", "node.down-share=100")
	z.awaitReplicasIn("a")
	z.do(zonesOperator, "", "cluster", "unset", "node.down-share")

	if advised := z.advisedServices(); len(advised) > 0 {
		z.t.Errorf("a rebalance is advised for %v, although zone b is away", advised)
	}
}

func (z *zonedShop) restoreZone(lostAt time.Time) {
	_, container := z.check()
	for _, node := range z.zoneB {
		z.must(z.Start(z.t.Context(), z.Nodes[node]))
	}
	z.awaitAllNodes()

	if told := z.receiver.nodeDownSince(lostAt); len(told) != 1 {
		z.t.Errorf("the loss has caused %d notifications of node-down, want 1: %v", len(told), told)
	}
	if _, now := z.check(); now != container {
		z.t.Error("the zone's return has restarted the database")
	}

	// A second writer may have come and gone by now. The standby's node is the proof that a start would be listed.
	if z.databaseStarts(zonesPrimary, lostAt) != 0 || z.databaseStarts(zonesStandby, lostAt) != 1 {
		z.t.Error("the database must have started once since the loss, on the standby's node")
	}
}

func (z *zonedShop) databaseStarts(node int, since time.Time) int {
	names := z.do(node, "", "events", "--since", since.Format(time.RFC3339Nano), "--until", time.Now().Format(time.RFC3339Nano),
		"--filter", "type=container", "--filter", "event=start", "--format", "{{.Actor.Attributes.name}}")
	return strings.Count(names, "shop_db")
}

// advisedServices returns the sorted names of those for which status reports a lost spread.
func (z *zonedShop) advisedServices() (names []string) {
	out, _ := z.skein(zonesOperator, "status", "--format", "json").Output() // Its exit code tells the health of apps.
	var apps []health.App
	if err := json.Unmarshal(out, &apps); err != nil {
		z.t.Fatalf("status: %v\n%s", err, out)
	}

	for _, app := range apps {
		for _, service := range app.Services {
			if service.LostSpread != nil {
				names = append(names, service.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}

func (z *zonedShop) rebalance() {
	z.awaitReplicasIn("a")
	z.poll("a rebalance is advised for each spread service", func() (bool, string) {
		advised := z.advisedServices()
		return slices.Equal(advised, slices.Sorted(maps.Keys(spreadServices))), fmt.Sprint(advised)
	})
	if status, _ := z.try(zonesOperator, "status"); !strings.Contains(status, "skein rebalance") {
		z.t.Errorf("status does not name the command:\n%s", status)
	}

	z.do(zonesOperator, "", "rebalance", "--apply")
	z.poll("the moves have ended, and the next plan is empty", func() (bool, string) {
		out, err := z.try(zonesOperator, "service", "ls", "--format", "{{.Name}} {{.Replicas}}")
		plan, _ := z.skein(zonesOperator, "rebalance", "--format", "{{.ServiceName}}").Output()
		for name, replicas := range spreadServices {
			if !strings.Contains(out, fmt.Sprintf("%s %d/%[2]d", name, replicas)) {
				return false, out
			}
		}
		return err == nil && len(plan) == 0, string(plan)
	})
	z.awaitReplicasIn("a", "b")
	z.poll("the advice has gone", func() (bool, string) {
		advised := z.advisedServices()
		return len(advised) == 0, fmt.Sprint(advised)
	})
}

// electLeader pauses the leader until another one leads. To that one all nodes are unknown at first, but none is down.
func (z *zonedShop) electLeader(usualDelay time.Duration) {
	old := z.leader()
	witness := (old + 1) % 3
	began := time.Now()

	z.must(syscall.Kill(z.Nodes[old].PID, syscall.SIGSTOP))
	z.poll("another manager leads", func() (bool, string) {
		leader := z.leaderSeenBy(witness)
		return leader >= 0 && leader != old, fmt.Sprint("node ", leader)
	})
	z.must(syscall.Kill(z.Nodes[old].PID, syscall.SIGCONT))

	time.Sleep(usualDelay + zoneAlertLag) // No event says that an alert will not come.
	if told := z.receiver.nodeDownSince(began); len(told) > 0 {
		z.t.Errorf("an election has raised node-down: %v", told)
	}
}

// receiver is a webhook on the cluster's network.
type receiver struct {
	host, url string

	mu         sync.Mutex
	deliveries []delivery
}

type delivery struct {
	alert.Notification
	at time.Time
}

func (d delivery) String() string { return d.at.Format(time.TimeOnly) + " " + d.Text }

func newReceiver(s *shop) *receiver {
	listener, err := s.Listen()
	s.must(err)
	r := &receiver{host: listener.Addr().(*net.TCPAddr).IP.String(), url: "http://" + listener.Addr().String()}

	server := &http.Server{Handler: r, ReadHeaderTimeout: lab.Patience}
	go func() { _ = server.Serve(listener) }()
	s.t.Cleanup(func() { _ = server.Close() })
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	d := delivery{at: time.Now()}
	if err := json.NewDecoder(request.Body).Decode(&d.Notification); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.deliveries = append(r.deliveries, d)
}

// nodeDownSince returns the notifications in which node-down fires.
func (r *receiver) nodeDownSince(moment time.Time) []delivery {
	firesNodeDown := func(a alert.Alert) bool { return a.Kind == alert.NodeDown && a.State == alert.Firing }

	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.deliveries), func(d delivery) bool {
		return d.at.Before(moment) || !slices.ContainsFunc(d.Alerts, firesNodeDown)
	})
}
