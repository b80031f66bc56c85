package anywhere

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"skein/manager/api/setting"
	"skein/runtime/cgroup"
	"skein/test/lib/lab"
)

var allPauses = flag.Bool("all-pauses", false, "TestPauses plays its whole table, and not three cases")

// The database is on the first leader, so the first case also has nodes decide without one.
const databaseNode, workerNode = 0, 3

type pauseCase struct {
	victim            string
	length, roundTrip time.Duration
}

func pauseCases() (cases []pauseCase) {
	if !*allPauses {
		return []pauseCase{{"database", 5 * time.Second, 0}, {"worker", 5 * time.Second, 0}, {"leader", 5 * time.Second, 100 * time.Millisecond}}
	}

	for _, roundTrip := range []time.Duration{0, 100 * time.Millisecond} {
		for _, seconds := range []time.Duration{10, 5, 2} {
			for _, victim := range []string{"database", "worker", "leader"} {
				cases = append(cases, pauseCase{victim, seconds * time.Second, roundTrip})
			}
		}
	}
	return cases
}

// A machine that pauses loses no task, no job and no connection to the database.
func TestPauses(t *testing.T) {
	r := &rig{lab.New(t, "ap", 3, 1), t}
	r.deployForPauses()

	var wires []*wire
	for node := range r.Nodes {
		wires = append(wires, r.moveAway(0, 0, node))
	}

	for _, c := range pauseCases() {
		t.Run(fmt.Sprintf("%s for %v at %v", c.victim, c.length, c.roundTrip), func(t *testing.T) {
			r := &rig{r.For(t), t}
			for _, w := range wires {
				w.delay.Store(int64(c.roundTrip / 4)) // A packet crosses two of them.
			}
			r.awaitAllReady()

			const listTasks = "skein service ps --format '{{.ID}} {{.DesiredState}}' web job db | sort"
			before := r.run(0, listTasks)
			victim := map[string]int{"database": databaseNode, "worker": workerNode, "leader": r.leader()}[c.victim]

			r.whileUsingDatabase(1+victim%2, func() {
				r.pause(victim, wires[victim], c.length)
				r.awaitAllReady()
			})

			if after := r.run(0, listTasks); after != before {
				t.Errorf("the tasks were\n%s\nand are\n%s", before, after)
			}
		})
	}
}

func (r *rig) deployForPauses() {
	r.run(0, `skein cluster set node.down-grace=%s
		skein network create -d overlay net
		skein service create -q -d --name web --replicas 4 --network net -p 8080:8080 %[2]s
		skein service create -q -d --name job --mode replicated-job --replicas 4 %[2]s
		skein service create -q -d --name db --network net -p 5432:8080 --route web.test:8080 --mount src=data,dst=/data --constraint node.hostname==%[3]s %[2]s`,
		setting.DownGrace.Default, r.Image("v1"), r.name(databaseNode))

	r.says("skein service ps --format '{{.CurrentState}}' web job db | grep -c Running", "9")
}

// awaitAllReady waits until each node has a session. Its status alone could be from before the pause.
func (r *rig) awaitAllReady() {
	r.says("skein net check >/dev/null; skein node ls --format '{{.Status}}' | grep -c Ready", "4")
}

func (r *rig) leader() int {
	out := r.run(0, "skein node ls --format '{{.Hostname}} {{.ManagerStatus}}'")
	for node := range r.Nodes {
		if strings.Contains(out, r.name(node)+" Leader") {
			return node
		}
	}

	r.t.Fatalf("no leader:\n%s", out)
	return 0
}

// pause does what a hypervisor does: no process runs, and packets wait.
func (r *rig) pause(node int, w *wire, length time.Duration) {
	host, err := cgroup.Probe()
	r.must(err)
	group, err := host.OpenPath(r.Group(r.Nodes[node]))
	r.must(err)

	over := time.After(length)
	w.paused.Lock()
	frozen := group.Freeze(r.t.Context())

	<-over
	w.paused.Unlock()
	r.must(errors.Join(frozen, group.Thaw()))
}

// whileUsingDatabase has a node send requests on one kept connection, and on new ones through the route. None may fail.
func (r *rig) whileUsingDatabase(node int, f func()) {
	ns := r.open(r.Nodes[node].Namespace)

	var kept net.Conn
	r.must(ns.Do(func() (err error) {
		kept, err = net.DialTimeout("tcp", "127.0.0.1:5432", lab.Patience)
		return err
	}))
	defer kept.Close()

	// The app gives a new connection 10 s for its first request, which a pause would use up.
	r.must(askOn(kept))

	byRoute := func() error {
		_, err := get(ns, ":80/", lab.Patience)
		return err
	}

	var clients sync.WaitGroup
	var done atomic.Bool
	defer clients.Wait()
	defer done.Store(true)

	for way, send := range map[string]func() error{"the kept connection": func() error { return askOn(kept) }, "the route": byRoute} {
		clients.Go(func() {
			for pace := time.Tick(200 * time.Millisecond); !done.Load(); <-pace {
				if err := send(); err != nil {
					r.t.Errorf("%s: %v", way, err)
					return
				}
			}
		})
	}
	f()
}

func askOn(conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(lab.Patience)); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: db\r\n\r\n"); err != nil {
		return err
	}

	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	return response.Body.Close()
}
