package raft

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/credentials"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/levels"
)

// install restarts a manager with another version of Skein, and has its agent say so.
func (m *member) install(level uint32) {
	m.g.t.Helper()
	m.kill()
	m.level = level
	m.start(m.g.names(m)...)
	if level == 0 {
		level = api.FeatureLevel
	}
	m.g.eventually(m.name+" says its version", 30*time.Second, func() bool {
		l := m.g.leader()
		if l == nil {
			return false
		}
		conn, err := m.g.f.dialGRPC(m.name, l.name, credentials.NewTLS(m.id.ClientTLS(api.RoleManager)))
		if err != nil {
			return false
		}
		defer conn.Close()
		s, err := api.NewDispatcherClient(conn).Session(m.g.within(5 * time.Second))
		if err == nil {
			err = s.Send(&api.AgentMessage{Kind: &api.AgentMessage_Hello{Hello: &api.Hello{Hostname: strings.NewReplacer(".", "-", ":", "-").Replace(m.name), FeatureLevel: level}}})
		}
		if err == nil {
			_, err = s.Recv()
		}
		time.Sleep(time.Second) // the leader writes it down
		var said uint32
		m.g.leaderView(func(tx store.ReadTx) { said = tx.Node(m.id.NodeID()).GetFeatureLevel() })
		return err == nil && said == level
	})
}

// level is that of the cluster, and how long it goes on waiting with the next one.
func (g *group) level() (level uint32, wait time.Duration) {
	g.t.Helper()
	g.leaderView(func(tx store.ReadTx) {
		c := tx.Cluster()
		if level = c.FeatureLevel; c.LevelHold != nil {
			wait = time.Until(time.Unix(0, c.LevelHold.Until))
		}
	})
	return level, wait
}

// TestUpgradeWaits: the level stays for a day after the last manager was replaced, whoever leads, and its former version can return until then.
func TestUpgradeWaits(t *testing.T) {
	const before = api.MinLevel
	synctest.Test(t, func(t *testing.T) {
		g := foundAt(t, 3, before)
		for round := range 2 { // the first time they go back
			for i, m := range g.all {
				if _, wait := g.level(); wait != 0 {
					t.Errorf("waits for %v with %d of 3 managers replaced", wait, i)
				}
				m.install(0)
			}
			time.Sleep(time.Second)
			if level, wait := g.level(); level != before || wait > levels.Hold || wait < levels.Hold-time.Minute {
				t.Fatalf("all managers are replaced: level %d, waits for %v", level, wait)
			}
			if round == 0 {
				for _, m := range g.all {
					m.install(before)
				}
				g.write(g.all[0], "back")
			}
		}

		l := g.waitLeader()
		st, err := l.mgr.Control().Upgrade(g.within(10*time.Second), &api.UpgradeRequest{AfterNanos: int64(5 * time.Minute)})
		if err != nil || st.Level != before || st.Known != api.FeatureLevel || time.Until(time.Unix(0, st.Until)) > 5*time.Minute || len(st.Nodes) != 3 {
			t.Fatalf("another time: %v, %v", st, err)
		}
		due := time.Unix(0, st.Until)
		l.kill()
		g.waitLeader()
		time.Sleep(time.Until(due) - 10*time.Second)
		if level, wait := g.level(); level != before || wait <= 0 {
			t.Errorf("10 s before its time: level %d, waits for %v", level, wait)
		}
		time.Sleep(15 * time.Second)
		if level, wait := g.level(); level != api.FeatureLevel || wait != 0 {
			t.Errorf("after its time: level %d, waits for %v", level, wait)
		}
		l.start(g.names(l)...)
		g.same()
	})
}

// TestUpgradeFinish: a person need not wait, but for managers of the former version.
func TestUpgradeFinish(t *testing.T) {
	const before = api.FeatureLevel - 1
	synctest.Test(t, func(t *testing.T) {
		g := foundAt(t, 2, before)
		finish := func() error {
			_, err := g.all[0].mgr.Control().Upgrade(g.within(10*time.Second), &api.UpgradeRequest{Finish: true})
			return err
		}
		g.all[0].install(0)
		if err := finish(); err == nil || !strings.Contains(err.Error(), "192-0-2-2") {
			t.Errorf("with an older manager: %v", err)
		}
		g.all[1].install(0)
		if err := finish(); err != nil {
			t.Error(err)
		}
		if level, _ := g.level(); level != api.FeatureLevel {
			t.Errorf("level %d", level)
		}
	})
}
