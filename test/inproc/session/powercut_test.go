package session_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"skein/agent"
	"skein/agent/task"
	"skein/manager/api"
)

// newKey gives a node another WireGuard key, as a boot does.
func (a *testAgent) newKey(number byte) {
	a.crypt = &api.NodeCrypt{AllTraffic: true, Keys: []*api.CryptKey{{PublicKey: bytes.Repeat([]byte{number}, 32), Port: 51840}}}
}

// outdatedKey names a table of the node that has another key than its owner, "" if there is none. The overlay reads all tables alike.
func (a *testAgent) outdatedKey() string {
	applied, _ := a.net.Last()
	tables := map[string]agent.Table{api.MeshTable: applied.Mesh}
	for name, table := range applied.Networks {
		tables[name] = table
	}

	for name, table := range tables {
		for record := range table.Nodes.Values() {
			owner := a.c.agents[record.Hostname]
			if owner == nil {
				continue // The managers of this harness have no agent.
			}
			if len(record.Keys) != 1 || !bytes.Equal(record.Keys[0].PublicKey, owner.crypt.Keys[0].PublicKey) {
				return fmt.Sprintf("table %s has an old key of %s", name, record.Hostname)
			}
		}
	}
	return ""
}

// A node that boots reads its tables from disk, and may greet the leader before its kernel has them. If its task on a network has ended,
// nobody updates that table any more, so the leader must take it back: it has the keys that the other nodes had before the power cut.
func TestKeysReachAllNodesAfterAPowerCut(t *testing.T) {
	names := []string{"w1", "w2", "w3"}

	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			bubble(t, func(c *cluster) {
				random := rand.New(rand.NewPCG(seed, 0))
				for i, name := range names {
					w := c.worker(name)
					w.halt()
					w.newKey(byte(i + 1))
					w.boot()
				}
				tasks := c.service("web", names...)
				c.eventually("tasks run", 5*time.Second, func() bool { return c.running(tasks...) })

				c.unlead()
				for i, name := range names {
					w := c.agents[name]
					w.halt()
					w.newKey(byte(i + 101))
					w.net.SetDelay(time.Duration(random.IntN(3000)) * time.Millisecond)
					if err := w.exec.Kill(tasks[i], task.Exit{Code: 255}); err != nil {
						t.Fatal(err)
					}
				}

				leaderStartsBefore := random.IntN(len(names))
				for turn, i := range random.Perm(len(names)) {
					if turn == leaderStartsBefore {
						c.lead("m2")
					}
					c.agents[names[i]].boot()
					time.Sleep(time.Duration(random.IntN(3000)) * time.Millisecond)
				}

				time.Sleep(30 * time.Second)
				for _, name := range names {
					if problem := c.agents[name].outdatedKey(); problem != "" {
						t.Errorf("on %s, %s", name, problem)
					}
				}
			})
		})
	}
}
