package raft

import (
	"cmp"
	"encoding/json"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc/credentials"

	"skein/manager/api"
)

// disk is a manager's disk, and what its node reports about it. The two are set apart, because a condition begins and ends later than its cause.
type disk struct {
	mu         sync.Mutex
	thawed     chan struct{} // nil: it does not hang
	delay      time.Duration
	conditions api.Conditions
	changed    chan struct{}
}

func (d *disk) write() error {
	d.mu.Lock()
	thawed, delay := d.thawed, d.delay
	failed := d.conditions.Has(api.NodeCondition_DISK_FAILED)
	d.mu.Unlock()
	if failed {
		return syscall.EIO
	}
	if thawed != nil {
		<-thawed
	}
	time.Sleep(delay)
	return nil
}

func (d *disk) freeze() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.thawed = make(chan struct{})
}

func (d *disk) thaw() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.thawed != nil {
		close(d.thawed)
		d.thawed = nil
	}
}

func (d *disk) setDelay(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.delay = delay
}

// report replaces the node's conditions.
func (d *disk) report(kinds ...api.NodeCondition_Kind) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.conditions = nil
	for _, kind := range kinds {
		d.conditions = append(d.conditions, &api.NodeCondition{Kind: kind})
	}
	if d.changed != nil {
		close(d.changed)
		d.changed = nil
	}
}

func (d *disk) Watch() (api.Conditions, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.changed == nil {
		d.changed = make(chan struct{})
	}
	return d.conditions, d.changed
}

// roles returns the leader and the followers of a group that has nothing left to write.
func (g *group) roles() (leader *member, followers []*member) {
	time.Sleep(30 * time.Second)
	g.same()
	leader = g.waitLeader()
	return leader, slices.DeleteFunc(slices.Clone(g.all), func(m *member) bool { return m == leader })
}

// keepsLeading fails the test unless the manager leads without a break for half a minute.
func (m *member) keepsLeading() {
	m.g.t.Helper()
	for range 3000 {
		if !m.mgr.IsLeader() {
			m.g.t.Fatalf("%s has lost the leadership", m.name)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// reachability is what "node ls" says of the manager.
func (m *member) reachability() swarm.Reachability {
	m.g.t.Helper()
	reply, err := m.mgr.Control().GetNode(m.g.within(10*time.Second), &api.GetRequest{Ref: m.id.NodeID()})
	if err != nil {
		m.g.t.Fatal(err)
	}
	var node swarm.Node
	if err := json.Unmarshal(reply.Json, &node); err != nil {
		m.g.t.Fatal(err)
	}
	return node.ManagerStatus.Reachability
}

// openSession plays this manager's agent, which sends heartbeats to another manager. The channel yields where that one sends it at the end.
func (m *member) openSession(to *member) <-chan []string {
	t := m.g.t
	conn, err := m.g.f.dialGRPC(m.name, to.name, credentials.NewTLS(m.id.ClientTLS(api.RoleManager)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	session, err := api.NewDispatcherClient(conn).Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		message := &api.AgentMessage{Kind: &api.AgentMessage_Hello{Hello: &api.Hello{
			Hostname: "agent", DescriptionJson: []byte("{}"), RpcAddr: m.name, UnderlayAddr: "192.0.2.9", FeatureLevel: api.FeatureLevel,
		}}}
		for session.Send(message) == nil {
			message = &api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{}}}
			time.Sleep(500 * time.Millisecond)
		}
	}()
	redirected := make(chan []string, 1)
	go func() {
		for {
			if _, err := session.Recv(); err != nil {
				redirected <- session.Trailer().Get("skein-leader")
				return
			}
		}
	}()
	return redirected
}

func TestLeaderWithAHungDiskStepsDown(t *testing.T) {
	bubble(t, 3, func(g *group) {
		t := g.t
		hung, others := g.roles()
		sessionEnded := others[0].openSession(hung)
		time.Sleep(time.Second)
		hung.disk.freeze()
		if err := others[0].create("blocks-raft", 5*time.Second); err == nil {
			t.Fatal("a write was acknowledged without the leader's disk")
		}
		reads := make(chan error, len(g.all))
		for _, m := range g.all {
			go func() {
				_, err := m.services(10 * time.Second)
				reads <- err
			}()
		}
		if len(sessionEnded) > 0 {
			t.Fatal("the agent's session ended too early")
		}

		hung.disk.report(api.NodeCondition_DISK_STALLED)
		if took := g.write(others[0], "after"); took > 5*time.Second {
			t.Errorf("first write %v after the condition", took)
		}
		for range g.all {
			if err := <-reads; err != nil {
				t.Errorf("a read that waited for the hung leader: %v", err)
			}
		}
		g.write(hung, "forwarded")
		successor := g.waitLeader()
		if len(sessionEnded) == 0 {
			t.Error("the former leader keeps the agent's session")
		}
		if to := <-others[0].openSession(hung); !slices.Equal(to, []string{successor.name}) {
			t.Errorf("the former leader sends agents to %v, want %s", to, successor.name)
		}
		for _, m := range g.all {
			if got := m.mgr.TakesRequests(); got != (m != hung) {
				t.Errorf("%s: ready for requests is %v", m.name, got)
			}
		}
		if got := hung.reachability(); got != swarm.ReachabilityUnreachable {
			t.Errorf("the hung manager is %s", got)
		}

		// It follows again while the condition still holds.
		hung.disk.thaw()
		successor.keepsLeading()
		g.same()
		if got := hung.reachability(); got != swarm.ReachabilityReachable {
			t.Errorf("with its disk back the manager is %s", got)
		}

		// Once it is fit, it can lead.
		hung.disk.report()
		for _, m := range others {
			m.disk.report(api.NodeCondition_DISK_FULL)
		}
		g.eventually("the repaired manager leads", 10*time.Second, hung.mgr.IsLeader)
		g.write(others[0], "repaired")
	})
}

func TestLeaderWithAFullOrDeadDiskStepsDown(t *testing.T) {
	for _, kind := range []api.NodeCondition_Kind{api.NodeCondition_DISK_FULL, api.NodeCondition_DISK_FAILED} {
		t.Run(kind.String(), func(t *testing.T) {
			bubble(t, 3, func(g *group) {
				old, others := g.roles()
				others[0].disk.report(api.NodeCondition_DISK_FULL)
				old.disk.report(kind)
				g.eventually("the only sound manager leads", 10*time.Second, others[1].mgr.IsLeader)
				g.write(old, "after")
				others[1].keepsLeading()
			})
		})
	}
}

func TestLeaderStaysUnlessOthersCanDoBetter(t *testing.T) {
	hang := func(leader *member, _ []*member) {
		leader.disk.freeze()
		leader.disk.report(api.NodeCondition_DISK_STALLED)
	}
	for _, c := range []struct {
		name     string
		managers int
		fault    func(leader *member, others []*member)
	}{
		{"a single manager", 1, hang},
		{"one of two", 2, hang},
		{"another is dead", 3, func(leader *member, others []*member) {
			others[0].kill()
			hang(leader, nil)
		}},
		{"another hangs and has not noticed", 3, func(leader *member, others []*member) {
			others[0].disk.freeze()
			hang(leader, nil)
		}},
		{"all are full", 3, func(leader *member, others []*member) {
			for _, m := range append(others, leader) {
				m.disk.report(api.NodeCondition_DISK_FULL)
			}
		}},
		{"all are slow", 3, func(leader *member, others []*member) {
			for _, m := range others {
				m.disk.report(api.NodeCondition_DISK_STALLED)
			}
			hang(leader, nil)
		}},
		{"a busy disk and little memory", 3, func(leader *member, _ []*member) {
			leader.disk.setDelay(3 * time.Second)
			leader.disk.report(api.NodeCondition_MEMORY_LOW)
			leader.g.write(leader, "slowly")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, c.managers, func(g *group) {
				leader, others := g.roles()
				c.fault(leader, others)
				leader.keepsLeading()
			})
		})
	}
}

func TestUnfitManagerIsTheLastChoice(t *testing.T) {
	// Followers stand for election in the order of their ids, so each is the unfit one once.
	for unfit := range 2 {
		bubble(t, 3, func(g *group) {
			old, others := g.roles()
			slices.SortFunc(others, func(a, b *member) int { return cmp.Compare(a.id.NodeID(), b.id.NodeID()) })
			others[unfit].disk.report(api.NodeCondition_DISK_FULL)
			old.kill()
			if g.waitLeader() == others[unfit] {
				g.t.Error("the unfit manager won the election")
			}
		})
	}
	bubble(t, 3, func(g *group) {
		old, others := g.roles()
		for _, m := range others {
			m.disk.report(api.NodeCondition_DISK_FULL)
		}
		old.kill()
		g.waitLeader().keepsLeading()
	})
}
