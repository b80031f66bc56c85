package deploy

import (
	"bufio"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"skein/test/lib/lab"
)

// onNode is the line that asks a URL from a node's own network.
func (u *user) onNode(node int, url string) string {
	return fmt.Sprintf("skein dev shell --name %s %s -- %s get %s", u.Name, u.Nodes[node].Name, filepath.Join(shared.dir, "app"), url)
}

func TestPortsAnswerOnTheirHostAddresses(t *testing.T) {
	u := newUser(t)
	local, one, host := u.port(), u.port(), u.port()
	name := fmt.Sprint("bound", local)
	u.write("compose.yaml", fmt.Sprintf(`x-app: &app {image: "${APP}:v1", deploy: {update_config: {monitor: 100ms}}}
services:
  db: {<<: *app, ports: ["127.0.0.1:%d:8080", "%s:%d:8080"]}
  each: {image: "${APP}:v1", ports: [{host_ip: 127.0.0.1, published: %d, target: 8080, mode: host}], deploy: {mode: global, update_config: {monitor: 100ms}}}
`, local, u.Nodes[1].Address, one, host))
	u.run("skein deploy --strict "+name, 0, "only on 127.0.0.1 of the nodes")
	closed := func(port int, nodes ...int) {
		t.Helper()
		for _, node := range nodes {
			if body, err := lab.Get(u.url(node, port), lab.Patience); err == nil {
				t.Errorf("another machine reaches port %d of node %d: %s", port, node, body)
			}
		}
	}
	for node := range u.Nodes {
		u.await(u.onNode(node, fmt.Sprint("http://127.0.0.1:", local)), "v1")
		u.await(u.onNode(node, fmt.Sprint("http://127.0.0.1:", host)), "v1")
		u.run(u.onNode(node, u.url(node, local)), 1, "refused")
	}
	u.awaitPage(u.url(1, one), "v1")
	closed(local, 0, 1, 2)
	closed(host, 0, 1, 2)
	closed(one, 0, 2)
	u.run("skein service ls -f name="+name, 0, fmt.Sprintf("127.0.0.1:%d->8080/tcp", local))

	u.run(fmt.Sprintf("skein service update --publish-add 0.0.0.0:%d:8080 %s_db", local, name), 0)
	u.awaitPage(u.url(2, local), "v1")
	u.run("skein stack rm "+name, 0)
}

func TestADatabasePortIsPrivateUnlessItIsMeant(t *testing.T) {
	u := newUser(t)
	port := u.port()
	name := fmt.Sprint("private", port)
	publish := func(address string) {
		u.write("compose.yaml", fmt.Sprintf(`services:
  db: {image: "${APP}:v1", environment: {PORT: "5432"}, ports: ["%s%d:5432"], deploy: {update_config: {monitor: 100ms}}}
`, address, port))
	}
	inspect := fmt.Sprintf("skein service inspect %s_db", name)
	label := fmt.Sprintf(`"skein.ports.%d:5432/tcp": `, port)

	publish("")
	u.run("skein deploy --strict "+name, 0, "only on 127.0.0.1 of the nodes")

	u.run(fmt.Sprintf("skein service update --label-rm skein.ports.%d:5432/tcp %s_db", port, name), 0)
	u.run("skein deploy "+name, 1, fmt.Sprint("--allow ", port))

	publish("0.0.0.0:")
	u.run("skein deploy "+name, 0)
	u.run(inspect, 0, label+`"0.0.0.0"`)

	u.run(fmt.Sprintf("skein service update --publish-add 127.0.0.1:%d:5432 %s_db", port, name), 0)
	u.run(fmt.Sprintf("skein service update --publish-add 0.0.0.0:%d:5432 %s_db", port, name), 0)
	u.run(inspect, 0, label+`"0.0.0.0"`)
	u.run("skein stack rm "+name, 0)
}

// Next.js listens on the address of its host name, and Kafka's check asks the name of its service.
func TestServerOnItsHostNameIsReached(t *testing.T) {
	u := newUser(t)
	port := u.port()
	name := fmt.Sprint("named", port)
	u.write("compose.yaml", fmt.Sprintf(`services:
  web:
    image: "${APP}:v1"
    environment: {LISTEN: "$$HOSTNAME"}
    healthcheck: {test: [CMD, /app, get, "http://web:8080/"], interval: 200ms, retries: 1000}
    ports: ["%d:8080"]
    routes: [{host: %s.test}]
    deploy: {update_config: {monitor: 100ms}}
`, port, name))
	u.run("skein deploy "+name, 0)
	u.awaitByRoute(name+".test", "status 200: v1")
	for node := range u.Nodes {
		u.awaitPage(u.url(node, port), "v1")
	}
	u.run("skein stack rm "+name, 0)
}

func TestPortForward(t *testing.T) {
	u := newUser(t)
	name := fmt.Sprint("hidden", u.port())
	u.run("skein network create -d overlay --internal "+name, 0)
	u.run(fmt.Sprintf("skein service create --name %s --network %[1]s --update-monitor 100ms --constraint node.role==worker -e LISTEN=127.0.0.1 $APP:v1", name), 0)
	forward := exec.CommandContext(t.Context(), filepath.Join(shared.dir, "skein"), "port-forward", name, "0:8080")
	forward.Env = u.env
	out, err := forward.StdoutPipe()
	if err == nil {
		err = forward.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = forward.Wait() })
	line, _ := bufio.NewReader(out).ReadString('\n')
	words := strings.Fields(line)
	if len(words) < 2 {
		t.Fatalf("port-forward says %q", line)
	}
	u.awaitPage("http://"+words[1], "v1")
	u.run("skein service update --image $APP:v2 "+name, 0)
	u.awaitPage("http://"+words[1], "v2")
	u.await("skein audit", "port-forward")

	container := u.run("skein service ps --no-trunc -f desired-state=running --format {{.Name}}.{{.ID}} "+name, 0)
	for role, want := range map[string]string{"read": "may not", "deploy:other": "no service or container"} {
		user := name + role[:4]
		u.run(fmt.Sprintf("skein user create --role %s %s", role, user), 0)
		u.run(fmt.Sprintf("SKEIN_TOKEN=$(skein token create %s 2>/dev/null) skein port-forward %s 0:8080", user, container), 1, want)
	}
	u.run("skein service rm "+name, 0)
}

func TestSlowRequestOutlastsADeploy(t *testing.T) {
	u := newUser(t)
	name := fmt.Sprint("slow", u.port())
	u.run(fmt.Sprintf("skein service create --name %s --stop-grace-period 1s --update-monitor 100ms --route %[1]s.test:8080,timeout=5m $APP:v1", name), 0)
	u.awaitByRoute(name+".test", "status 200: v1")
	answer := make(chan string, 1)
	go func() { answer <- u.byRoute(1, name+".test/?sleep=25s") }()
	u.await("skein route inspect "+name+" --format {{.Traffic.InFlight}}", "1")
	u.run("skein service update --image $APP:v2 "+name, 0)
	if got := <-answer; !strings.Contains(got, "status 200: v1") {
		t.Errorf("the request got %s", got)
	}
	u.run("skein service rm "+name, 0)
}
