package anywhere

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"skein/manager/api/setting"
	"skein/test/lib/lab"
)

var (
	powerCuts   = flag.Int("power-cuts", 2, "how often TestPowerCuts switches all nodes off")
	roleChanges = flag.Int("role-changes", 2, "how often TestPowerCuts then promotes or demotes a node while another is paused")
	powerSeed   = flag.Uint64("power-seed", 1, "seed of TestPowerCuts; it fixes the choices, but not the timing")
)

// startsWithin is the time after a power cut in which all nodes start.
const startsWithin = 10 * time.Second

// In whatever order the nodes of an encrypted cluster boot, all tunnels work again without another election.
func TestPowerCuts(t *testing.T) {
	t.Parallel()
	r := &rig{lab.New(t, "ac", 3, 1), t}
	random := rand.New(rand.NewPCG(*powerSeed, 0))
	r.deployForPowerCuts()

	r.bootWithUnneededTable(workerNode)
	r.pathsAre(all("direct"))

	var slowest time.Duration
	for cut := range *powerCuts {
		lastStart := r.cutPower(random)
		r.pathsAre(all("direct"))
		took := time.Since(lastStart)
		slowest = max(slowest, took)
		t.Logf("power cut %d: all tunnels work %v after the last start", cut+1, took.Round(100*time.Millisecond))

		r.allConnect()
	}
	t.Logf("%d power cuts: the slowest took %v", *powerCuts, slowest.Round(100*time.Millisecond))

	var wires []*wire
	for node := range r.Nodes {
		wires = append(wires, r.moveAway(0, 0, node))
	}
	for range *roleChanges {
		r.changeRoleBesidePause(random, wires)
		r.pathsAre(all("direct"))
		r.allConnect()
	}
}

// deployForPowerCuts adds small apps with a network each. Their tasks move in a power cut, so nodes boot with tables that they no longer need.
func (r *rig) deployForPowerCuts() {
	r.deploy(0, "")
	r.run(0, "skein cluster set encryption=on node.down-grace=%s", setting.DownGrace.Default)
	for app := range 4 {
		r.run(0, `skein network create -d overlay app%[1]d
			skein service create -q -d --name app%[1]d --replicas 2 --network app%[1]d app /webapp`, app)
	}

	r.says("skein service ps --format '{{.CurrentState}}' app0 app1 app2 app3 | grep -c Running", "8")
	r.pathsAre(all("direct"))
}

// bootWithUnneededTable loses the end of a node's journal in a power cut: that a network, on which all nodes had a task, is gone.
// The node starts last, so that it finds a leader before its kernel has any table.
func (r *rig) bootWithUnneededTable(node int) {
	r.run(0, `skein network create -d overlay gone
		skein service create -q --name gone --mode global --network gone --update-monitor 1s app /webapp`)
	journal := filepath.Join(r.Nodes[node].StateDir, "cluster", "agent", "agent.journal")
	synced, err := os.ReadFile(journal)
	r.must(err)
	r.run(0, "skein service rm gone; until skein network rm gone; do sleep 0.2; done")

	for _, n := range r.Nodes {
		r.must(r.Kill(n))
	}
	r.must(os.WriteFile(journal, synced, 0o600))

	for i, n := range r.Nodes {
		if i != node {
			r.must(r.Start(r.t.Context(), n))
		}
	}
	r.says("skein node ls --format '{{.ManagerStatus}}'", "Leader")
	r.must(r.Start(r.t.Context(), r.Nodes[node]))
}

// cutPower switches all nodes off, and starts each at a random moment. It returns the last of those.
func (r *rig) cutPower(random *rand.Rand) (lastStart time.Time) {
	for _, n := range r.Nodes {
		r.must(r.Kill(n))
	}

	off := time.Now()
	errs := make([]error, len(r.Nodes))
	var delays []time.Duration
	var starts sync.WaitGroup
	for i, n := range r.Nodes {
		delay := time.Duration(random.Int64N(int64(startsWithin)))
		delays = append(delays, delay)
		starts.Go(func() {
			time.Sleep(delay)
			errs[i] = r.Start(r.t.Context(), n)
		})
	}
	starts.Wait()

	r.must(errors.Join(errs...))
	return off.Add(slices.Max(delays))
}

// changeRoleBesidePause promotes the only worker, or demotes one of four managers, while any node is paused. That may be the same node,
// or the leader.
func (r *rig) changeRoleBesidePause(random *rand.Rand, wires []*wire) {
	roles := strings.Fields(r.run(0, "skein node inspect --format '{{.Spec.Role}}' %s %s %s %s", r.name(0), r.name(1), r.name(2), r.name(3)))
	verb, changed, managers := "promote", slices.Index(roles, "worker"), 4
	if changed < 0 {
		verb, changed, managers = "demote", 1+random.IntN(3), 3 // The test asks the first node, which therefore stays a manager.
	}

	paused := random.IntN(len(r.Nodes))
	length := time.Duration(2+random.IntN(7)) * time.Second
	r.t.Logf("%s %s while %s pauses for %v", verb, r.name(changed), r.name(paused), length)

	// The command may be refused while the node is paused, so it is repeated until it is taken.
	var command sync.WaitGroup
	command.Go(func() {
		_, _ = r.try(0, fmt.Sprintf("until skein node %s %s; do sleep 0.2; done", verb, r.name(changed)))
	})
	r.pause(paused, wires[paused], length)
	command.Wait()

	r.says("skein node ls --format '{{.Status}} {{.ManagerStatus}}' | grep -cE 'Ready (Leader|Reachable)'", fmt.Sprint(managers))
	r.Eventually(lab.Patience, r.name(changed)+" works in its new role", func() (bool, string) {
		out, _ := r.try(changed, "skein info --format '{{.Swarm.LocalNodeState}} {{.Swarm.ControlAvailable}}'")
		return out == fmt.Sprint("active ", verb == "promote"), out
	})
	r.awaitAllReady()
}
