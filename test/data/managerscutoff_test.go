package data

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"skein/cmd/dev"
	"skein/test/lib/lab"
)

const (
	managersCutFor = 3 * time.Minute
	// afterTheCut has the requests while the nodes find each other again.
	afterTheCut = 30 * time.Second
)

// cutOffApp has a route and a published port.
type cutOffApp struct {
	name  string
	port  int
	flags []string
}

var cutOffApps = []cutOffApp{
	{name: "everywhere", port: 8001, flags: []string{"--replicas", "8"}},
	{name: "on-workers", port: 8002, flags: []string{"--replicas", "3", "--constraint", "node.role==worker"}},
	{name: "single", port: 8003, flags: []string{"--constraint", "node.role==worker"}},
	{name: "on-managers", port: 8004, flags: []string{"--replicas", "2", "--constraint", "node.role==manager"}},
}

// requestPath is a way to an app: through which nodes, and by its route or its port.
type requestPath struct {
	app     cutOffApp
	role    string
	isRoute bool
}

func (p requestPath) String() string {
	if p.isRoute {
		return fmt.Sprintf("%s, by route through a %s", p.app.name, p.role)
	}
	return fmt.Sprintf("%s, by port through a %s", p.app.name, p.role)
}

type requestCounts struct {
	sent, failed int
	firstFailure string
}

// TestManagersCutOff plays the other side of a lost zone. To the leader all workers are silent, but they serve, and must keep their
// traffic. Some requests cannot succeed, such as those through a manager to an app on workers, so the last release is the measure.
func TestManagersCutOff(t *testing.T) {
	lab.NeedRoot(t)
	former, current := lastRelease.binary(t), lab.Binary(t)

	var before, now map[string]requestCounts
	var both sync.WaitGroup
	both.Go(func() { t.Run("last release", func(t *testing.T) { before = cutOffManagers(t, former, "mo") }) })
	both.Go(func() { t.Run("this build", func(t *testing.T) { now = cutOffManagers(t, current, "mn") }) })
	both.Wait()
	if t.Failed() {
		return
	}

	for _, path := range slices.Sorted(maps.Keys(now)) {
		t.Logf("%-42s failed: %3d of %3d with the last release, %3d of %3d now", path, before[path].failed, before[path].sent, now[path].failed, now[path].sent)

		// Where requests fail at all, their number depends on which task each one gets.
		allowed := 0
		if before[path].failed > 0 {
			// A busy machine drops ticks, so the two clusters do not get the same number of requests.
			atFormerRate := before[path].failed * now[path].sent / before[path].sent
			allowed = atFormerRate + now[path].sent/10
		}
		if now[path].failed > allowed {
			t.Errorf("%s: more than %d requests have failed, the first %s", path, allowed, now[path].firstFailure)
		}
	}
}

// cutOffManagers returns the counts of each requestPath.
func cutOffManagers(t *testing.T, binary, cluster string) map[string]requestCounts {
	s := &shop{t: t, dir: t.TempDir()}
	s.Lab = lab.NewOfRelease(t, binary, cluster, 3, 5)
	nodes := map[string][]*dev.Node{"manager": s.Nodes[:3], "worker": s.Nodes[3:]}

	var paths []requestPath
	for _, app := range cutOffApps {
		create := []string{"service", "create", "--quiet", "--name", app.name, "--publish", fmt.Sprint(app.port, ":8080"), "--update-monitor", "1s",
			"--label", "skein.routes=" + app.name + ".test:8080", "--label", "skein.routes.https=off"}
		s.do(manager, "", slices.Concat(create, app.flags, []string{s.Image("v1")})...)
		for role := range nodes {
			paths = append(paths, requestPath{app: app, role: role}, requestPath{app: app, role: role, isRoute: true})
		}
	}
	for _, path := range paths {
		for _, node := range nodes[path.role] {
			s.poll(path.String(), func() (bool, string) {
				err := path.request(node)
				return err == nil, fmt.Sprint(err)
			})
		}
	}

	counts := make([]requestCounts, len(paths))
	ctx, stop := context.WithCancel(t.Context())
	var visitors sync.WaitGroup
	defer visitors.Wait()
	defer stop()
	for i, path := range paths {
		visitors.Go(func() { counts[i] = path.visit(ctx, nodes[path.role]) })
	}

	began := time.Now()
	heal := s.separate(nodes["manager"], nodes["worker"])
	time.Sleep(managersCutFor) // the fault
	if states := s.do(manager, "", "node", "ls", "--format", "{{.Status}}"); strings.Count(states, "Unknown") != len(nodes["worker"]) {
		t.Error("the workers are not held back")
	}
	heal()
	time.Sleep(afterTheCut)
	stop()
	visitors.Wait()
	s.do(manager, "", "events", "--since", began.Format(time.RFC3339), "--until", "0s", "--filter", "type=node") // to explain a failure

	byPath := map[string]requestCounts{}
	for i, path := range paths {
		byPath[path.String()] = counts[i]
	}
	return byPath
}

// separate drops all packets between two groups of nodes. Each group still reaches its own members, and clients reach both.
func (s *shop) separate(one, other []*dev.Node) (heal func()) {
	var addresses []string
	for _, node := range other {
		addresses = append(addresses, node.Address)
	}

	onEach := func(script string) {
		for _, node := range one {
			if out, err := exec.Command("ip", "netns", "exec", node.Namespace, "nft", script).CombinedOutput(); err != nil {
				s.t.Fatalf("nft on %s: %v\n%s", node.Name, err, out)
			}
		}
	}
	onEach(fmt.Sprintf(`table ip partition {
		chain in { type filter hook prerouting priority -400; ip saddr { %s } drop; }
		chain out { type filter hook postrouting priority 400; ip daddr { %[1]s } drop; }
	}`, strings.Join(addresses, ", ")))
	return func() { onEach("delete table ip partition") }
}

// visit sends two requests a second to the nodes in turn. One that hangs does not delay the next.
func (p requestPath) visit(ctx context.Context, nodes []*dev.Node) (counts requestCounts) {
	var mu sync.Mutex
	var requests sync.WaitGroup
	for tick := time.Tick(500 * time.Millisecond); ctx.Err() == nil; <-tick {
		node := nodes[counts.sent%len(nodes)]
		counts.sent++
		requests.Go(func() {
			sentAt := time.Now()
			err := p.request(node)
			if err == nil {
				return
			}

			mu.Lock()
			defer mu.Unlock()
			counts.failed++
			counts.firstFailure = cmp.Or(counts.firstFailure, fmt.Sprintf("sent to %s at %s: %v", node.Name, sentAt.Format(time.StampMilli), err))
		})
	}
	requests.Wait()
	return counts
}

func (p requestPath) request(node *dev.Node) error {
	port := p.app.port
	if p.isRoute {
		port = 80
	}
	request, err := http.NewRequest(http.MethodGet, "http://"+net.JoinHostPort(node.Address, strconv.Itoa(port)), nil)
	if err != nil {
		return err
	}
	request.Host = p.app.name + ".test"

	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %s", response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}
