package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/dev"
	"skein/manager/api/route"
	"skein/test/lib/lab"
)

const (
	routeRounds   = 5
	routeRequests = 10_000
)

// load is one kind of requests.
type load struct{ name, scheme, args string }

var loads = []load{
	{"HTTP GET", "http", "--h1 -c32"},
	{"HTTPS GET", "https", "--h1 -c32"},
	{"HTTPS POST of 2 kB", "https", "--h1 -c32 -d body"},
	{"HTTP/2 GET", "https", "-c8 -m4"},
	{"HTTP/2 POST of 2 kB", "https", "-c8 -m4 -d body"},
}

// proxyRun is a proxy that runs.
type proxyRun struct {
	name  string
	ports map[string]int // by scheme
	pid   int
}

// routes has h2load ask one task through a route, and in turns through other proxies in the namespace and cgroup of the task's daemon.
func (b *bench) routes(ctx context.Context) (err error) {
	if !installed("h2load") || !installed("openssl") {
		return nil
	}
	task, err := b.servePage(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.remove(ctx, "page")) }()
	runs := []*proxyRun{{"skein", map[string]int{"http": route.HTTPPort, "https": route.HTTPSPort}, b.Nodes[0].PID}}
	for i, peer := range peerProxies {
		if !installed(peer.name) {
			continue
		}
		p := &proxyRun{name: peer.name, ports: map[string]int{"http": 8081 + i, "https": 8441 + i}}
		stop, err := b.startProxy(ctx, p, peer, task)
		if err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		defer stop()
		runs = append(runs, p)
	}
	for _, l := range loads {
		walls, costs := make([][]time.Duration, len(runs)), make([][]time.Duration, len(runs))
		for round := range min(routeRounds, max(b.opts.rounds, 1)) * len(runs) {
			i := round % len(runs)
			wall, cost, err := b.proxyRound(ctx, runs[i], l)
			if err != nil {
				return err
			}
			walls[i], costs[i] = append(walls[i], wall), append(costs[i], cost)
		}
		for i, p := range runs {
			fmt.Printf("  %-20s %-8s %6.0f requests/s  CPU %3d µs a request  skein takes %.2f of that\n",
				l.name, p.name, routeRequests/middle(walls[i]).Seconds(), middle(costs[i]).Microseconds(), ratio(middle(costs[0]), middle(costs[i])))
		}
	}
	return nil
}

func installed(program string) bool {
	_, err := exec.LookPath(program)
	if err != nil {
		fmt.Printf("  left out: %s is not installed\n", program)
	}
	return err == nil
}

func middle[T cmp.Ordered](list []T) T { return slices.Sorted(slices.Values(list))[len(list)/2] }

// writePostBody writes the file that the loads with a POST send.
func (b *bench) writePostBody() error {
	return os.WriteFile(filepath.Join(b.dir, "body"), make([]byte, 2000), 0o600)
}

func (b *bench) certificateFile() string { return filepath.Join(b.dir, "site.pem") }

// addCertificate gives the cluster a self-signed certificate, and leaves it in certificateFile for other proxies.
func (b *bench) addCertificate(ctx context.Context, host string) error {
	cert := b.certificateFile()
	for _, cmd := range []*exec.Cmd{
		exec.CommandContext(ctx, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN="+host,
			"-addext", "subjectAltName=DNS:"+host, "-out", cert, "-keyout", cert+".key"),
		b.cli(ctx, "certificate", "add", cert, cert+".key"),
	} {
		if _, err := timed(cmd); err != nil {
			return err
		}
	}
	return nil
}

// servePage runs the site with a certificate on the first node, and returns the task's address.
func (b *bench) servePage(ctx context.Context) (string, error) {
	if err := b.addCertificate(ctx, siteHost); err != nil {
		return "", err
	}

	node := b.Nodes[0]
	err := b.createSite(ctx, 1, func(s *swarm.ServiceSpec) {
		s.Labels[route.Label] += "," + node.Address + ":8080"
		s.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{"node.hostname==" + b.hostname(node)}}
	})
	if err := errors.Join(err, b.writePostBody()); err != nil {
		return "", err
	}
	return taskBehind(ctx, node, route.HTTPPort)
}

// taskBehind waits until the task answers through a port.
func taskBehind(ctx context.Context, node *dev.Node, port int) (string, error) {
	for limit := time.Now().Add(waitTime); ; time.Sleep(pollStep) {
		address, err := lab.Get(fmt.Sprintf("http://%s:%d/address", node.Address, port), waitTime)
		if err == nil || ctx.Err() != nil || time.Now().After(limit) {
			return address, err
		}
	}
}

func (b *bench) startProxy(ctx context.Context, p *proxyRun, peer peerProxy, task string) (stop func(), err error) {
	node, file := b.Nodes[0], filepath.Join(b.dir, "for-"+p.name+".yaml") // Traefik goes by the ending
	fill := strings.NewReplacer("CONFIG", file, "DIR", b.dir, "PLAIN", fmt.Sprint(p.ports["http"]), "SECURE", fmt.Sprint(p.ports["https"]), "TASK", task).Replace
	if err := os.WriteFile(file, []byte(fill(peer.config)), 0o600); err != nil {
		return nil, err
	}
	cmd := exec.Command("ip", append([]string{"netns", "exec", node.Namespace, p.name}, strings.Fields(fill(peer.args))...)...)
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+b.dir, "XDG_DATA_HOME="+b.dir)
	var said strings.Builder
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p.pid, stop = cmd.Process.Pid, func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }
	if _, err = taskBehind(ctx, node, p.ports["http"]); err == nil {
		err = os.WriteFile(b.daemonProcs(node), []byte(strconv.Itoa(p.pid)), 0)
	}
	if err != nil {
		stop()
		return nil, fmt.Errorf("%w\n%s", err, &said)
	}
	return stop, nil
}

// daemonProcs is the file by which a process gets the share of the CPU that a node's daemon has.
func (b *bench) daemonProcs(node *dev.Node) string {
	return filepath.Join(b.group("cpu"), node.Name, "daemon", "cgroup.procs")
}

// loadReport does not match if requests failed.
var loadReport = regexp.MustCompile(`(?s)finished in (\S+),.*status codes: ` + strconv.Itoa(routeRequests) + ` 2xx`)

// proxyRound runs h2load in the cgroup of another node. Outside the cluster's it would get little CPU, and measure its own waiting.
func (b *bench) proxyRound(ctx context.Context, p *proxyRun, l load) (wall, costOfOne time.Duration, _ error) {
	before := look("", p.pid).cpu
	line := fmt.Sprintf(`echo $$ >"$0" && exec h2load %s -n%d --connect-to=%s:%d %s://%s/`, l.args, routeRequests, b.Nodes[0].Address, p.ports[l.scheme], l.scheme, siteHost)
	cmd := exec.CommandContext(ctx, "sh", "-c", line, b.daemonProcs(b.Nodes[1]))
	cmd.Dir = b.dir
	out, err := cmd.CombinedOutput()
	m := loadReport.FindSubmatch(out)
	if m == nil {
		return 0, 0, errors.Join(err, fmt.Errorf("%s through %s:\n%s", l.name, p.name, out))
	}
	wall, err = time.ParseDuration(string(m[1]))
	return wall, (look("", p.pid).cpu - before) / routeRequests, err
}
