package anywhere

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"skein/cmd/dev"
	"skein/test/lib/lab"
)

// A cluster of the last release, with an encrypted network, is upgraded node by node, and switches encryption on, off and on.
func TestSwitch(t *testing.T) {
	t.Parallel()
	if lab.NeedRoot(t); os.Getenv("SKEIN_FORMER_RELEASE") == "" {
		t.Skip("needs the binary of a release: use test/run, which builds it")
	}
	r, former := &rig{lab.New(t, "as", 1, 0), t}, filepath.Join(os.Getenv("SKEIN_FORMER_RELEASE"), "skein")
	r.must(dev.Down(r.Name)) // the lab has made it with this version
	var err error
	r.Cluster, err = dev.Up(t.Context(), dev.Options{Name: r.Name, Managers: 1, Workers: 2, Binary: former})
	r.must(err)
	r.deploy(0, "--opt encrypted")
	install := func(node int, binary string, flags ...string) {
		r.Cluster.Binary, r.Flags = binary, flags
		r.restart(node)
		r.allConnect()
	}
	install(1, r.Binary)
	install(1, former)
	install(1, r.Binary, "--wireguard-key-life", "8s")
	r.underLoad("a new key beside older nodes", func() {
		r.awaitNewKeys(1)
		r.allConnect()
	})
	install(0, r.Binary)
	r.says("skein swarm upgrade --finish && echo finished", "finished")
	install(2, r.Binary)
	r.says("skein cluster set --dry-run encryption=on", "Nothing was changed")
	r.readable(r.allConnect)
	for _, to := range []string{"on", "off", "on"} {
		r.underLoad("encryption="+to, func() {
			t.Log(r.run(0, "skein cluster set encryption=%s", to))
			r.pathsAre(all(map[string]string{"on": "direct", "off": "plain"}[to]))
		})
		r.says("skein net check", "3 of 3 nodes agree")
		if to == "off" {
			r.readable(r.allConnect)
		}
	}
	r.unreadable(func() {
		r.restart(1)
		r.allConnect()
		r.removed(2)
	})
}

// removed removes a node that does not hear of it, and so keeps its keys and goes on sending.
func (r *rig) removed(node int) {
	r.t.Helper()
	n := r.Nodes[node]
	r.sh(n.Namespace, "nft 'table ip deaf { chain out { type filter hook output priority 0; tcp dport 2377 drop; }; }'")
	r.pings(node, 1)
	r.run(0, "skein node rm --force %s", r.name(node))
	for other := range node {
		r.Eventually(lab.Patience, "nothing of the removed node comes in", func() (bool, string) {
			ns := r.Nodes[other].Namespace
			r.sh(ns, "nft 'table ip count; delete table ip count; table ip count { chain in { type filter hook prerouting priority -400; iifname skein-mesh ip length 1028 counter; }; }'")
			r.sh(n.Namespace, "for a in $(ip -4 neigh show dev skein-mesh | cut -d' ' -f1); do busybox ping -c 1 -W 1 -s 1000 $a & done; wait")
			counted := r.sh(ns, "nft list table ip count")
			return strings.Contains(counted, "packets 0 ") && !r.ping(node, other), counted
		})
	}
	r.must(syscall.Kill(n.PID, 0)) // it has sent all the time
}

var farFor = flag.Duration("far", 10*time.Second, "how long TestSites keeps a site far away under load")

// Two managers in one site, a manager and a worker in another, with 80 ms of delay and 1 % loss each way.
func TestSites(t *testing.T) {
	t.Parallel()
	r := &rig{lab.New(t, "af", 3, 1), t}
	r.deploy(0, "")
	r.run(0, "skein cluster set encryption=on")
	r.underLoad("sites, one of them exempted", func() {
		for node, site := range []string{"east", "east", "west", "west"} {
			r.Must(0, "node", "update", "--label-add", "skein.site="+site, r.name(node))
		}
		r.run(0, "skein cluster set encryption.plain-sites=east")
		r.pathsAre(func(_, b int) string { return map[bool]string{true: "plain", false: "direct"}[b == 1] })
		r.readable(func() { r.reaches(0, 2) })
		r.run(0, "skein cluster unset encryption.plain-sites")
		r.pathsAre(all("direct"))
	})
	r.unreadable(func() { r.reaches(0, 2) }) // inside the site that was exempted
	r.reaches(3, 2)
	for i, ns := 0, r.open(r.Nodes[3].Namespace); i < 60; i++ {
		if host, err := get(ns, ways[i%len(ways)], lab.Patience); host != r.name(2) && host != r.name(3) {
			t.Fatalf("%s has left its site, to %q: %v", ways[i%len(ways)], host, err)
		}
	}
	r.underLoad("the site's tasks go", func() {
		r.run(0, "skein service update -d --constraint-add node.labels.skein.site==east web")
		r.says("skein service ps --format '{{.CurrentState}}' web | grep -c Running", "2")
		r.reaches(3, 2)
	})

	trouble := func() (n int) {
		for node := range 3 {
			n += strings.Count(r.log(node), "node is down") + strings.Count(r.log(node), "msg=leading")
		}
		return n
	}
	before := trouble()
	r.moveAway(80*time.Millisecond, 0.01, 2, 3)
	r.underLoad("a far site", func() { time.Sleep(*farFor) })
	for _, p := range r.pathsAre(all("direct")) {
		if p.From == r.name(0) && p.To == r.name(3) && p.Delay < 0.16 {
			t.Errorf("the path to the far site: %+v", p)
		}
	}
	t.Log("\n" + r.run(0, "skein net paths"))
	// Beside other tests the line itself, which is this process, stands still for seconds.
	if n := trouble() - before; before == 0 || n > 0 && *farFor >= time.Minute {
		t.Errorf("%d elections and nodes called down, %d before", n, before)
	}
}
