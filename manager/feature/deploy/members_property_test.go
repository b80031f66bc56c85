package deploy

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/runtime/reason"
	"skein/test/lib/seeds"
)

var (
	memberSeeds     = flag.Uint64("member-seeds", 20, "histories of TestMembersUnderRandomHistories")
	firstMemberSeed = flag.Uint64("from", 0, "the seed of the first of them")
)

// stopWatcher fails the test when a serving task is told to stop, and too few others serve then.
type stopWatcher struct {
	*cluster
	others int
	served map[string]*store.Task
}

func (c *cluster) watchStops(others int) {
	go func() { _ = loop.Run(c.Context(), c.store, &stopWatcher{cluster: c, others: others}) }()
	synctest.Wait()
}

func (w *stopWatcher) Step(tx store.ReadTx, _ loop.Keys, now time.Time) (loop.Changes, time.Time) {
	serving := servingTasks(tx)
	for id := range w.served {
		t := tx.Task(id)
		stopped := t != nil && t.State == api.TaskRunning && t.Desired > api.TaskRunning && tx.Node(t.NodeID).Status.State == "ready"
		if stopped && len(serving) < w.others {
			w.Errorf("%s: %s.%d was stopped on %s while %d others served", now.Format(time.TimeOnly), tx.Service(t.ServiceID).Name, t.Slot, t.NodeID, len(serving))
		}
	}
	w.served = serving
	return nil, time.Time{}
}

// Whatever happens, no serving member is stopped unless both others serve. Once the faults are over, a deploy gets all three to run apart.
func TestMembersUnderRandomHistories(t *testing.T) {
	seeds.Members.PlaySample(t, *firstMemberSeed, *memberSeeds, func(t *testing.T, seed uint64) {
		inCluster(t, func(c *cluster) { runMemberHistory(c, rand.New(rand.NewPCG(seed, 0))) })
	})
}

func runMemberHistory(c *cluster, random *rand.Rand) {
	form := trios[random.IntN(len(trios))]
	order := []string{"stop-first", "start-first"}[random.IntN(2)]
	pace := with(`"UpdateConfig":{"Parallelism":%d,"Order":%q}`, random.IntN(3), order)
	size := memory([]int{100, 3000}[random.IntN(2)]) // the larger has no room beside its successor
	version := func(image string) project.Project {
		p := form.project(image, memberOfDB, pace, size)
		p.Supersede = true
		return p
	}
	c.Logf("%s", ledger.Encode(version("v0")))
	c.deploy(version("v0"), project.Succeeded)
	c.watchStops(2)

	dead := "n0"
	for range 25 {
		node := fmt.Sprint("n", random.IntN(4))
		event := []string{"v1", "v2", "crash", "sick", "missing", "drain", "activate", "activate", "kill", "revive", "exit", "elect"}[random.IntN(12)]
		c.Log(time.Now().Format(time.TimeOnly), event, node)
		switch event {
		case "drain":
			c.drainNode(node)
		case "activate":
			c.activateNode(node)
		case "kill":
			c.reviveNode(dead)
			synctest.Wait()
			dead = node
			c.killNode(dead)
		case "revive":
			c.reviveNode(dead)
		case "exit":
			if t := c.newestTask("a"); t.State == api.TaskRunning {
				c.endTask(t, reason.ByApp, time.Hour)
			}
		case "elect":
			c.resign()
			c.elect()
		default:
			c.apply(version(event))
		}
		synctest.Sleep(time.Duration(70<<random.IntN(12)) * time.Millisecond)
	}

	c.reviveNode(dead)
	for i := range 4 {
		c.activateNode(fmt.Sprint("n", i))
	}
	time.Sleep(time.Second)
	c.deploy(version("last"), project.Succeeded)
	c.store.View(func(tx store.ReadTx) {
		if serving := servingTasks(tx); len(serving) != 3 || len(nodesOfTasks(serving)) != 3 {
			c.Errorf("%d members serve, on %v", len(serving), nodesOfTasks(serving))
		}
	})
}
