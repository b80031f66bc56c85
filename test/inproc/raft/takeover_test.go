package raft

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

// tooOldLevel is that of a release before the previous one.
const tooOldLevel = api.MinLevel - 1

// pingedAgent answers pings like the agent of a version that knows a level; 0 is this version.
type pingedAgent struct {
	api.UnimplementedAgentServer
	level uint32
}

func (a pingedAgent) Ping(context.Context, *api.Empty) (*api.Pong, error) {
	if a.level != 0 {
		return &api.Pong{}, nil // Earlier releases do not say their level.
	}
	return &api.Pong{FeatureLevel: api.FeatureLevel}, nil
}

// restartAs starts a stopped manager with a version that knows a level. Its record goes on naming the former one.
func (m *member) restartAs(level uint32) {
	m.level = level
	m.answersPings = true
	m.start(m.g.names(m)...)
}

func TestTakingOverAnOldCluster(t *testing.T) {
	const (
		upgraded = 0
		staysOff = 1
	)

	for _, tt := range []struct {
		name      string
		managers  []uint32 // how each comes back
		wantLevel uint32
	}{
		{name: "the only manager is upgraded", managers: []uint32{upgraded}, wantLevel: api.MinLevel},
		{name: "all are upgraded at once", managers: []uint32{upgraded, upgraded, upgraded}, wantLevel: api.MinLevel},
		{name: "the last old one is off", managers: []uint32{upgraded, upgraded, staysOff}, wantLevel: api.MinLevel},
		{name: "the last old one is reachable", managers: []uint32{upgraded, upgraded, tooOldLevel}, wantLevel: tooOldLevel},
		{name: "one of two is old", managers: []uint32{upgraded, tooOldLevel}, wantLevel: tooOldLevel},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := foundAt(t, len(tt.managers), tooOldLevel)
				g.write(g.all[0], "before")
				for _, m := range g.all {
					m.kill()
				}

				for i, m := range g.all {
					if tt.managers[i] != staysOff {
						m.restartAs(tt.managers[i])
					}
				}

				// An old leader gives way each time, so upgraded managers are elected too.
				for range 3 {
					leader := g.waitLeader()
					if isOld := leader.level != upgraded; isOld != (tt.wantLevel == tooOldLevel) {
						t.Fatalf("%s leads, and knows level %d", leader.name, leader.level)
					}
					if level, _ := g.level(); level != tt.wantLevel {
						t.Fatalf("the cluster has level %d, want %d", level, tt.wantLevel)
					}

					leader.mgr.HandOver(g.within(10 * time.Second))
					time.Sleep(5 * time.Second)
				}
				g.write(g.waitLeader(), "after")
			})
		})
	}
}

// A worker that the last leader has left ready must get no task in the moment before it calls the new one.
func TestANewLeaderHoldsOldNodesBeforeItLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := foundAt(t, 1, tooOldLevel)
		only := g.all[0]
		worker := &api.NodeRecord{Id: api.NewID(), Hostname: "w1", Role: api.RoleWorker, Availability: "active", FeatureLevel: tooOldLevel,
			Status: &api.NodeStatus{State: "ready"}}
		_, err := only.mgr.Store().Update(g.within(10*time.Second), func(tx store.WriteTx) error {
			tx.Add(&api.Change{Kind: &api.Change_PutNode{PutNode: worker}})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}

		only.kill()
		only.restartAs(0)
		g.waitLeader()

		g.leaderView(func(tx store.ReadTx) {
			if got := tx.Node(worker.Id); !got.AwaitsUpgrade() {
				t.Errorf("its status is %v", got.Status)
			}
		})
	})
}
