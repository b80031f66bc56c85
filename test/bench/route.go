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
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/dev"
	"skein/manager/api/route"
	"skein/test/images"
	"skein/test/lab"
)

const (
	routeRounds  = 9
	routeSeconds = 2
)

// Both keep connections to the task, add X-Forwarded-For and write no log, as the route does.
const (
	caddyConfig = `{
	admin off
	auto_https off
}
:%d {
	reverse_proxy %s
}
`
	haproxyConfig = `listen page
	bind :%d
	mode http
	option forwardfor
	http-reuse always
	timeout connect 2s
	timeout client 60s
	timeout server 60s
	server task %s
`
)

// proxyRun is a proxy and its rounds.
type proxyRun struct {
	name, config string
	args         []string // the file of config follows
	port, pid    int
	rates        []float64
	p99          []time.Duration
	cpu, total   []time.Duration // per request: of the proxy, and with task and wrk
}

// routes has wrk ask one task through a route, and in turns through Caddy and HAProxy in the namespace and cgroup of the task's daemon.
func (b *bench) routes(ctx context.Context) (err error) {
	for _, tool := range []string{"wrk", "caddy", "haproxy"} {
		if _, err := exec.LookPath(tool); err != nil {
			fmt.Printf("  left out: %s is not installed\n", tool)
			return nil
		}
	}
	node := b.Nodes[0]
	task, err := b.servePage(ctx, node)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.remove(ctx, "page")) }()
	runs := []*proxyRun{
		{name: "skein", port: route.HTTPPort, pid: node.PID},
		{name: "caddy", port: 8081, config: caddyConfig, args: []string{"run", "--adapter", "caddyfile", "--config"}},
		{name: "haproxy", port: 8082, config: haproxyConfig, args: []string{"-db", "-f"}},
	}
	for _, p := range runs[1:] {
		stop, err := b.startProxy(ctx, node, p, task)
		if err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		defer stop()
	}
	for i := range routeRounds * len(runs) {
		if err := b.proxyRound(ctx, node, runs[i%len(runs)]); err != nil {
			return err
		}
	}
	for _, p := range runs {
		fmt.Printf("  %-8s median of %d rounds: %6.0f requests/s  p99 %9s  CPU %3d µs a request, %3d with task and wrk  skein has %.2f × its rate\n",
			p.name, routeRounds, middle(p.rates), ms(middle(p.p99)), middle(p.cpu).Microseconds(), middle(p.total).Microseconds(), middle(runs[0].rates)/middle(p.rates))
	}
	return nil
}

func middle[T cmp.Ordered](list []T) T { return slices.Sorted(slices.Values(list))[len(list)/2] }

// servePage runs the service on a node, whose address is the route's host, and returns the task's address.
func (b *bench) servePage(ctx context.Context, node *dev.Node) (string, error) {
	file := filepath.Join(b.dir, "page")
	if err := images.Build(ctx, file, "skein/test/bench/page"); err != nil {
		return "", err
	}
	registry, repo, err := images.Serve(b.HostAddr(), images.Program{Ref: "page:v1", Path: "/page", File: file})
	if err != nil {
		return "", err
	}
	defer registry.Close()
	_, err = b.apis[0].ServiceCreate(ctx, client.ServiceCreateOptions{Spec: swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: "page", Labels: map[string]string{route.Label: node.Address + ":8080"}},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{Image: repo + "/page:v1"}, Placement: &swarm.Placement{Constraints: []string{"node.hostname==" + b.Name + "-" + node.Name}},
		},
	}})
	if err != nil {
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

func (b *bench) startProxy(ctx context.Context, node *dev.Node, p *proxyRun, task string) (stop func(), err error) {
	file := filepath.Join(b.dir, p.name+".conf")
	if err := os.WriteFile(file, fmt.Appendf(nil, p.config, p.port, task), 0o600); err != nil {
		return nil, err
	}
	cmd := exec.Command("ip", slices.Concat([]string{"netns", "exec", node.Namespace, p.name}, p.args, []string{file})...)
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+b.dir, "XDG_DATA_HOME="+b.dir)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p.pid, stop = cmd.Process.Pid, func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }
	if _, err = taskBehind(ctx, node, p.port); err == nil {
		err = os.WriteFile(b.daemonProcs(node), []byte(strconv.Itoa(p.pid)), 0)
	}
	if err != nil {
		stop()
	}
	return stop, err
}

// daemonProcs is the file by which a process gets the share of the CPU that a node's daemon has.
func (b *bench) daemonProcs(node *dev.Node) string {
	return filepath.Join(b.group("cpu"), node.Name, "daemon", "cgroup.procs")
}

// taskCPU is what the first node has used outside its daemon's cgroup.
func (b *bench) taskCPU() time.Duration {
	node := filepath.Join(b.group("cpuacct"), b.Nodes[0].Name)
	return usage(node) - usage(filepath.Join(node, "daemon"))
}

// wrkReport does not match if requests failed: wrk then has a line before the rate.
var wrkReport = regexp.MustCompile(`99%\s+(\S+)\s+(\d+) requests in .*\nRequests/sec:\s+(\S+)`)

// proxyRound runs wrk in the cgroup of another node. Outside the cluster's it would get little CPU, and measure its own waiting.
func (b *bench) proxyRound(ctx context.Context, node *dev.Node, p *proxyRun) error {
	before, taskBefore := look(node.Name, p.pid).cpu, b.taskCPU()
	url := fmt.Sprintf("http://%s:%d/", node.Address, p.port)
	wrk := exec.CommandContext(ctx, "sh", "-c", `echo $$ >"$0" && exec wrk "$@"`, b.daemonProcs(b.Nodes[1]), "--latency", "-t1", "-c32", fmt.Sprint("-d", routeSeconds), url)
	out, err := wrk.CombinedOutput()
	m := wrkReport.FindStringSubmatch(string(out))
	if m == nil {
		return errors.Join(err, fmt.Errorf("wrk through %s:\n%s", p.name, out))
	}
	p99, err1 := time.ParseDuration(m[1])
	requests, err2 := strconv.Atoi(m[2])
	rate, err3 := strconv.ParseFloat(m[3], 64)
	p.rates, p.p99 = append(p.rates, rate), append(p.p99, p99)
	own, n := look(node.Name, p.pid).cpu-before, time.Duration(max(requests, 1))
	others := b.taskCPU() - taskBefore + wrk.ProcessState.UserTime() + wrk.ProcessState.SystemTime()
	p.cpu, p.total = append(p.cpu, own/n), append(p.total, (own+others)/n)
	return errors.Join(err1, err2, err3)
}
