package anywhere

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"skein/test/lib/lab"
)

// A public manager, a public worker, and two workers that have the same address behind different routers, of which one blocks UDP.
func TestNAT(t *testing.T) {
	t.Parallel()
	const manager, rented, natted, blocked = 0, 1, 2, 3
	r := &rig{lab.New(t, "an", 1, 3), t}
	for node := blocked; node >= manager; node-- {
		r.run(node, "skein swarm leave --force")
	}
	r.rent(manager)
	r.rent(rented)
	routers := map[int]string{natted: r.behindNAT(natted), blocked: r.behindNAT(blocked)}
	r.sh(routers[blocked], "nft add rule router extra ip protocol udp drop")
	usual := func(a, b int) string {
		if b == blocked {
			return "relayed"
		}
		return "direct"
	}
	r.unreadable(func() {
		token := r.run(manager, "skein swarm init --advertise-addr %s >/dev/null; skein swarm join-token -q worker", public(manager))
		for i, addr := range []string{public(rented), home, home} {
			r.run(i+1, "skein swarm join --advertise-addr %s --token %s %s", addr, token, public(manager))
		}
		r.pathsAre(usual)
		r.deploy(manager, "")
		r.allConnect()
		t.Log("\n" + r.run(manager, "skein net paths"))
		r.says("skein net check", "4 of 4 nodes agree")
		r.underLoad("a rolling update", func() { r.run(manager, "skein service update -q --env-add A=b web") })
		r.reachesWorkers(natted, blocked)
		r.refused(manager, "skein node promote "+r.name(natted), "every node must be able to call a manager")

		for node, router := range routers {
			began := time.Now()
			r.sh(router, "ip addr flush dev eth0; ip addr add %s/24 dev eth0", public(100+node))
			for other := range r.Nodes {
				r.pings(other, node)
			}
			r.says(r.execOn(node), marker)
			t.Logf("a new address of %s has healed after %v", r.name(node), time.Since(began))
		}
		r.pathsAre(usual)
		r.changesKeys()
		r.underLoad("UDP is let through", func() {
			r.sh(routers[blocked], "nft flush chain router extra")
			r.pathsAre(func(a, b int) string { return map[bool]string{true: "relayed", false: "direct"}[a == natted] })
		})
	})
	if got, err := lab.Get("http://"+r.Nodes[manager].Address+":8080/", lab.Patience); !strings.HasSuffix(got, fmt.Sprintln("", r.HostAddr())) {
		t.Errorf("a task sees the client as %q: %v", got, err)
	}
	out, _ := r.try(manager, "skein doctor --offline")
	if t.Log(out); strings.Contains(out, "plain text") {
		t.Error("doctor warns of plain text")
	}
}

// changesKeys restarts all daemons with short-lived keys, which are then due at the same time.
func (r *rig) changesKeys() {
	r.t.Helper()
	r.Flags = append(r.Flags, "--wireguard-key-life", "20s")
	for node := range r.Nodes {
		r.restart(node)
	}
	r.allConnect()
	r.underLoad("new keys", func() {
		r.awaitNewKeys(0, 1, 2, 3)
		r.allConnect()
	})
}

// awaitNewKeys waits until each node sends with another WireGuard key. The kernel's routes show that: a key and its successor have different
// addresses inside the tunnel, and peers accept an address only from its key.
func (r *rig) awaitNewKeys(nodes ...int) {
	r.t.Helper()
	source := func(node int) string {
		return r.sh(r.Nodes[node].Namespace, "ip route show dev skein-wg | grep -o 'src [^ ]*' | sort -u")
	}
	unchanged := map[int]string{}
	for _, node := range nodes {
		unchanged[node] = source(node)
	}
	r.Eventually(lab.Patience, "new keys", func() (bool, string) {
		maps.DeleteFunc(unchanged, func(node int, before string) bool { return source(node) != before })
		return len(unchanged) == 0, fmt.Sprint(unchanged)
	})
}

// pings waits until one node reaches another's address on the mesh.
func (r *rig) pings(from, to int) {
	r.t.Helper()
	r.Eventually(lab.Patience, r.name(from)+" pings "+r.name(to), func() (bool, string) { return r.ping(from, to), "" })
}

func (r *rig) ping(from, to int) bool {
	own := strings.Fields(r.sh(r.Nodes[to].Namespace, "ip -4 -br addr show skein-mesh"))[2]
	return r.sh(r.Nodes[from].Namespace, "busybox ping -c 1 -W 1 %s >/dev/null 2>&1 || echo lost", strings.TrimSuffix(own, "/32")) == ""
}

func (r *rig) execOn(node int) string {
	return fmt.Sprintf("timeout 3 skein exec $(skein service ps --no-trunc --format '{{.Name}}.{{.ID}}' -f desired-state=running -f node=%s web) sh -c 'cat /marker'", r.name(node))
}

// reachesWorkers uses all that calls a worker.
func (r *rig) reachesWorkers(a, b int) {
	r.t.Helper()
	for _, node := range []int{a, b} {
		r.says(r.execOn(node), marker)
		r.says("skein service logs web", "start "+r.name(node)+" "+marker)
	}
	if out := r.run(0, "skein top --by node --no-stream --format json"); strings.Contains(out, "Problem") || !strings.Contains(out, r.name(b)) {
		r.t.Errorf("metrics: %s", out)
	}
	r.run(0, `skein service create -q --name db --constraint node.hostname==%s --mount src=data,dst=/data app sh -c 'cat /marker >>/data/file; exec /webapp'
		skein service update -q --constraint-rm node.hostname==%[1]s db`, r.name(a))
	r.run(0, "skein volume mv --live data %s", r.name(b))
	r.says("skein exec db sh -c 'cat /data/file' | grep -o "+marker+" | wc -l", "2") // once from each node
	r.run(0, "skein service rm db")
}
