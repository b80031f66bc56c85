// Package anywhere tests clusters whose nodes meet over public addresses, from behind NAT and from far away. The bridge of a development
// cluster is their internet.
package anywhere

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"skein/manager/api/endpoint"
	"skein/overlay/link"
	"skein/test/lib/lab"
	_ "skein/test/lib/programs"
	"skein/test/lib/tier"
)

func TestMain(m *testing.M) {
	tier.SkipLater(m, "test/anywhere")
	os.Exit(lab.Main(m))
}

// marker is in every request, answer, name, image and command.
const marker = "plantedmarker"

type rig struct {
	*lab.Lab
	t *testing.T
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// sh runs a script in a network namespace.
func (r *rig) sh(namespace, format string, args ...any) string {
	r.t.Helper()
	script := fmt.Sprintf(format, args...)
	out, err := exec.Command("nsenter", "--net=/run/netns/"+namespace, "sh", "-ec", script).CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func (r *rig) open(namespace string) *link.NS {
	ns, err := link.OpenNS("/run/netns/" + namespace)
	r.must(err)
	r.t.Cleanup(func() { ns.Close() })
	return ns
}

// try runs a line of a shell, in which skein talks to a node.
func (r *rig) try(node int, line string) (string, error) {
	return r.tryWithin(lab.Patience, node, line)
}

func (r *rig) tryWithin(limit time.Duration, node int, line string) (string, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-ec", line)
	cmd.Env, cmd.WaitDelay = append(cmd.Environ(), "SKEIN_HOST=unix://"+r.Nodes[node].Socket, "PATH="+filepath.Dir(r.Binary)+":"+os.Getenv("PATH")), time.Second
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (r *rig) run(node int, format string, args ...any) string {
	r.t.Helper()
	out, err := r.try(node, fmt.Sprintf(format, args...))
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", fmt.Sprintf(format, args...), err, out)
	}
	return out
}

func (r *rig) refused(node int, line, want string) {
	r.t.Helper()
	if out, err := r.try(node, line); err == nil || !strings.Contains(out, want) {
		r.t.Fatalf("%s: want a failure with %q, got %v\n%s", line, want, err, out)
	}
}

// says waits until a line prints a text on the first node.
func (r *rig) says(line, want string) {
	r.t.Helper()
	r.Eventually(lab.Patience, line+" says "+want, func() (bool, string) {
		out, _ := r.try(0, line)
		return strings.Contains(out, want), out
	})
}

func (r *rig) name(node int) string { return r.Name + "-" + r.Nodes[node].Name }

func (r *rig) log(node int) string {
	b, err := os.ReadFile(filepath.Join(filepath.Dir(r.Nodes[node].StateDir), "daemon.log"))
	r.must(err)
	return string(b)
}

// restart kills a node's daemon, and starts the cluster's binary.
func (r *rig) restart(node int) {
	r.t.Helper()
	pid := r.Nodes[node].PID
	r.must(syscall.Kill(pid, syscall.SIGKILL))
	r.Eventually(lab.Patience, "the daemon ends", func() (bool, string) { return syscall.Kill(pid, 0) != nil, "" })
	r.must(r.Start(r.t.Context(), r.Nodes[node]))
}

// deploy runs the service web on every node, with a network, a port and a route. Its image comes from one node.
func (r *rig) deploy(from int, networkFlags string) {
	r.t.Helper()
	r.run(from, `cd %s; mkdir bin; cp "$(command -v busybox)" bin/sh; cp %s/webapp-v1 webapp; echo %s >marker; tar -c . | skein import - app`, r.t.TempDir(), filepath.Dir(r.Binary), marker)
	r.run(0, `skein network create -d overlay %s net
		skein service create -q --name web --mode global --network name=net,alias=%[2]s -p 8080:8080 --route web.test:8080 -e VERSION=%[2]s --hostname '{{.Node.Hostname}}' \
			--label skein.node.down-grace=1m --update-order start-first --update-monitor 1s app /webapp`, networkFlags, marker)
}

// ways are the published port, the route, and the overlay network by a name.
var ways = []string{":8080/?" + marker, ":80/?" + marker, ":8080/fetch?url=http://" + marker + ":8080/"}

// get asks a node on its loopback, so that no client's own request is on a link. It returns the node whose task has answered.
func get(ns *link.NS, way string, within time.Duration) (string, error) {
	client := http.Client{Timeout: within, Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(_ context.Context, _, addr string) (c net.Conn, _ error) {
			_, port, _ := net.SplitHostPort(addr)
			err := ns.Do(func() (err error) {
				c, err = net.DialTimeout("tcp", "127.0.0.1:"+port, within)
				return err
			})
			return c, err
		}}}
	resp, err := client.Get("http://web.test" + way)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", way, resp.Status, body)
	}
	host, _, _ := strings.Cut(string(body), " ")
	return host, err
}

// reaches waits until each way leads from a node to the tasks of so many nodes.
func (r *rig) reaches(node, nodes int) {
	r.t.Helper()
	ns := r.open(r.Nodes[node].Namespace)
	for _, way := range ways {
		seen := map[string]bool{}
		r.Eventually(lab.Patience, r.name(node)+way, func() (bool, string) {
			host, err := get(ns, way, 2*time.Second)
			if err == nil {
				seen[host] = true
			}
			return len(seen) == nodes, fmt.Sprint(seen, err)
		})
	}
}

func (r *rig) allConnect() {
	r.t.Helper()
	for node := range r.Nodes {
		r.reaches(node, len(r.Nodes))
	}
}

// underLoad fails if a request to any node does while f runs.
func (r *rig) underLoad(what string, f func()) {
	r.t.Helper()
	var clients sync.WaitGroup
	var done atomic.Bool
	var sent, slow atomic.Int64
	for node, n := range r.Nodes {
		ns := r.open(n.Namespace)
		clients.Go(func() {
			for i, pace := 0, time.Tick(20*time.Millisecond); !done.Load(); i++ {
				<-pace
				began := time.Now()
				if _, err := get(ns, ways[i%len(ways)], 30*time.Second); err != nil {
					r.t.Errorf("%s: a request to %s: %v", what, r.name(node), err)
					return
				}
				if sent.Add(1); time.Since(began) > time.Second {
					slow.Add(1)
				}
			}
		})
	}
	defer func() {
		done.Store(true)
		clients.Wait()
		r.t.Logf("%s: %d requests, %d over a second", what, sent.Load(), slow.Load())
	}()
	f()
}

// pathsAre waits until the paths are as want says, by the numbers of their ends: "plain", "direct" or "relayed".
func (r *rig) pathsAre(want func(a, b int) string) (paths []endpoint.NetPath) {
	r.t.Helper()
	number := func(name string) int { return int(name[len(name)-1] - '1') }
	r.Eventually(lab.Patience, "the paths", func() (bool, string) {
		paths = nil
		out, err := r.try(0, "skein net paths --format json")
		ok := err == nil && json.Unmarshal([]byte(out), &paths) == nil && len(paths) == len(r.Nodes)*(len(r.Nodes)-1)
		for _, p := range paths {
			is := "plain"
			if p.Relay != "" {
				is = "relayed"
			} else if p.Encrypted {
				is = "direct"
			}
			ok = ok && p.Lost < p.Sent && is == want(min(number(p.From), number(p.To)), max(number(p.From), number(p.To)))
		}
		return ok, out
	})
	return paths
}

func all(kind string) func(a, b int) string { return func(int, int) string { return kind } }
