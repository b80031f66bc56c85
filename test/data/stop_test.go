package data

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"skein/test/lib/lab"
)

const parkedStack = `x-app: &app
  image: plain:1
  init: true
  command: [sh, -c, "echo at work; exec sleep 99999"]
x-deploy: &deploy
  placement: {constraints: [node.role==worker]}
  update_config: {monitor: 1s}
services:
  db:
    image: postgres:local
    command: [/serve]
    environment: {PGHOST: /tmp}
    stop_signal: SIGINT
    volumes: ["pg:/data"]
    healthcheck: {test: [CMD, pg_isready], interval: 1s, start_period: 5m}
    deploy: *deploy
  migrate:
    image: postgres:local
    command: [psql, -h, db, -U, postgres, -c, "create table if not exists hooks (); insert into hooks default values"]
    depends_on: {db: {condition: service_healthy}}
    x-skein: {hook: before}
  web:
    <<: *app
    command: [busybox, httpd, -f, -h, /data]
    volumes: ["uploads:/uploads"]
    depends_on: [db]
    deploy: *deploy
    x-skein: {routes: ["shop.test:80"]}
  blog: {<<: *app, volumes: [/html], deploy: *deploy}
  worker: {<<: *app, depends_on: [db], deploy: {<<: *deploy, replicas: 2}}
  agent: {<<: *app, volumes: ["state:/state"], deploy: {mode: global, update_config: {monitor: 1s}}}
  report: {<<: *app, command: [ls], x-skein: {cron: {schedule: "* * * * *"}}}
volumes:
  state:
  uploads: {x-skein: {backup: {to: nas, freeze: 1m}}}
  pg:
    x-skein:
      standby: {every: 5s, failover: 1m, freeze: 30s}
      backup:
        to: nas
        dump: [pg_dump, -U, postgres, --format=custom]
        load: [pg_restore, -U, postgres, --exit-on-error, --dbname=postgres]
`

// TestStopAndStart stops an app twice: through a reboot and prunes, and through restores and a drain.
func TestStopAndStart(t *testing.T) {
	t.Parallel()
	s := newSite(t, "st", 2)
	s.deployParkedStack()
	s.do(manager, "", psql("create table orders as select generate_series(1, 100)")...)
	s.writeValue("shop_web", "/uploads/photo", "sunset")
	s.writeValue("shop_blog", "/html/theme", "twenty")
	s.onEachAgent("echo seen | tee /state/mark", "seen")
	s.do(manager, "backed up", "backup", "run", "--stack", "shop")

	s.do(manager, "", psql("insert into orders select generate_series(101, 150)")...)
	s.writeValue("shop_web", "/uploads/photo", "later")
	s.do(manager, "", "service", "scale", "shop_worker=3")
	s.awaitStandby(s.nodeOf("db"))
	alerts := s.receiveAlerts()

	s.do(manager, "", "stack", "stop", "shop")
	s.wantReplicas(nil)
	s.rebootAll()
	for node := range s.Nodes {
		s.do(node, "", "container", "prune", "--force")
		s.do(node, "", "system", "prune", "--force", "--all", "--volumes")
		s.until(node, "", "volume", "prune", "--force", "--all") // A node that is listed as ready refuses until it has a session again.
	}

	s.until(manager, "at work", "service", "logs", "shop_worker")
	s.awaitRouteStatus("", http.StatusServiceUnavailable)
	s.shell("aintenance", `curl -s --noproxy '*' -H 'Host: shop.test' "http://$1/"`, s.Nodes[manager].Address)
	s.do(manager, "stopped", "status")
	s.fails("skein stack start shop", "deploy", "--yes", "shop")

	// The app stays stopped for as long as a service without tasks takes to raise an alert.
	s.do(manager, "", "service", "create", "-d", "--name", "homeless", "--constraint", "node.hostname==none", "plain:1", "ls")
	s.Eventually(5*lab.Patience, "another service raises an alert", func() (bool, string) { return strings.Contains(alerts(), "homeless"), alerts() })

	s.startParkedStack(150, "later")
	if got := alerts() + s.do(manager, "", "alert", "ls"); strings.Contains(got, "shop") {
		t.Errorf("alerts about the app have fired:\n%s", got)
	}

	s.do(manager, "", "stack", "stop", "shop")
	s.do(manager, "restored on node", "backup", "restore", "shop_pg")
	s.do(manager, "restored on node", "backup", "restore", "shop_uploads")
	for _, node := range []int{1, 2} { // So each volume moves at least once.
		s.until(manager, "", "node", "update", "--availability", "drain", "--move-volumes", s.hostname(node))
		s.do(manager, "", "node", "update", "--availability", "active", s.hostname(node))
	}

	s.startParkedStack(100, "sunset")
	for _, service := range []string{"db", "web", "blog"} {
		if s.nodeOf(service) != 1 {
			t.Errorf("%s has stayed on the node that was drained last", service)
		}
	}
}

func (s *site) deployParkedStack() {
	s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin:/pg", "-c", "EXPOSE 5432", image(s.t), "postgres:local")
	s.importBusybox("plain:1")
	s.backUpToDirectory()

	s.writeFiles(s.dir, map[string]string{"compose.yaml": parkedStack})
	s.do(manager, "succeeded", "deploy", "--yes", "shop")
}

func (s *site) startParkedStack(rows int, photo string) {
	s.t.Helper()
	s.wantReplicas(nil)
	s.do(manager, "", "stack", "start", "shop")

	s.wantReplicas(map[string]int{"db": 1, "web": 1, "blog": 1, "worker": 3, "agent": 3})
	s.awaitRouteStatus("", http.StatusOK)
	s.do(manager, fmt.Sprintf("(%d,1)", rows), psql("select ((select count(*) from orders), (select count(*) from hooks))")...)
	s.do(manager, photo, "exec", "shop_web", "--", "cat", "/uploads/photo")
	s.do(manager, "twenty", "exec", "shop_blog", "--", "cat", "/html/theme")
	s.onEachAgent("cat /state/mark", "seen")
}

func (s *site) wantReplicas(want map[string]int) {
	s.t.Helper()
	got := map[string]int{}
	for service, running := range s.replicas() {
		got[service] = len(running)
	}
	if want != nil {
		delete(got, "report") // It may be its minute.
	}

	if !maps.Equal(got, want) {
		s.t.Fatalf("replicas %v, want %v", got, want)
	}
}

func (s *site) onEachAgent(script, want string) {
	s.t.Helper()
	for _, r := range s.replicas()["agent"] {
		if got, err := r.run(s.t.Context(), script); got != want {
			s.t.Errorf("%s on %s: got %q (%v), want %q", script, r.node.Name, got, err, want)
		}
	}
}

func (s *site) nodeOf(service string) int {
	return slices.Index(s.Nodes, s.replicas()[service][0].node)
}

func (s *site) rebootAll() {
	for _, n := range s.Nodes {
		s.must(s.Kill(n))
	}
	for _, n := range s.Nodes {
		s.must(s.Start(s.t.Context(), n))
	}
	s.awaitNodes()
}

// receiveAlerts returns a function that has all alerts that were sent since.
func (s *site) receiveAlerts() func() string {
	var mu sync.Mutex
	var received strings.Builder
	keep := func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		_, _ = io.Copy(&received, r.Body) // The sender repeats what breaks off.
	}

	listener, err := net.Listen("tcp", s.HostAddr().String()+":0")
	s.must(err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(keep)}}
	server.Start()
	s.t.Cleanup(server.Close)

	s.do(manager, "", "cluster", "set", "skein.outbound.allow="+s.HostAddr().String())
	s.do(manager, "", "alert", "receiver", "set", "chat", server.URL)
	s.do(manager, "", "alert", "receiver", "test", "chat")

	return func() string {
		mu.Lock()
		defer mu.Unlock()
		return received.String()
	}
}
