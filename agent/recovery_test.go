package agent_test

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"skein/agent"
	"skein/agent/task/tasktest"
	"skein/manager/api"
	"skein/manager/api/recoverypb"
)

// leader is that of one generation of a cluster. Like one of an older version, it serves whoever comes.
type leader struct {
	api.UnimplementedDispatcherServer
	recoverypb.UnimplementedLeaderServer
	generation uint64
	tasks      []*api.Assignment
	lis        *bufconn.Listener
	srv        *grpc.Server

	mu     sync.Mutex
	report *recoverypb.NodeReport
	remove []string
}

func (l *leader) Session(s stream) error {
	_ = s.Send(&api.ManagerMessage{Kind: &api.ManagerMessage_Welcome{Welcome: &api.Welcome{HeartbeatMillis: 1000, LeaseMillis: 4000, Generation: l.generation}}})
	_ = send(s, &api.AssignmentUpdate{Sequence: 1, Full: true, Set: l.tasks})
	return listen(s, func(*api.AgentMessage) {})
}

func (l *leader) Report(_ context.Context, r *recoverypb.NodeReport) (*recoverypb.Orders, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.report = r
	return &recoverypb.Orders{Remove: l.remove}, nil
}

func (l *leader) reported() *recoverypb.NodeReport {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.report
}

// twoClusters is a node of the cluster "old", which runs the tasks "known" and "later". The state of "new" is older than "later".
type twoClusters struct {
	*agent.Agent
	t        *testing.T
	old, new *leader
	exec     *tasktest.Executor
	dir      string
	stop     func()
}

func assigned(id string) *api.Assignment {
	return &api.Assignment{TaskId: id, ServiceName: "of-" + id, Desired: uint32(api.TaskRunning), State: uint32(api.TaskAssigned), SpecJson: []byte("{}")}
}

func afterRecovery(t *testing.T, test func(*twoClusters)) {
	synctest.Test(t, func(t *testing.T) {
		c := &twoClusters{t: t, exec: tasktest.NewExecutor(), dir: t.TempDir(), stop: func() {}}
		c.old = &leader{tasks: []*api.Assignment{assigned("known"), assigned("later")}}
		c.new = &leader{generation: 7, tasks: []*api.Assignment{assigned("known")}}
		for _, l := range []*leader{c.old, c.new} {
			l.lis, l.srv = bufconn.Listen(1<<16), grpc.NewServer()
			api.RegisterDispatcherServer(l.srv, l)
			recoverypb.RegisterLeaderServer(l.srv, l)
			go l.srv.Serve(l.lis)
			defer l.srv.Stop()
		}
		c.restart()
		defer func() { c.stop() }()
		test(c)
	})
}

// restart begins a daemon that knows the addresses of both leaders.
func (c *twoClusters) restart() {
	c.stop()
	seeds := []string{"old", "new"}
	if c.Agent == nil {
		seeds = seeds[:1]
	}
	a, err := agent.New(agent.Config{
		NodeID: "n1", StateDir: c.dir, Seeds: seeds, Executor: c.exec, Network: tasktest.NewNetwork(), ProvesGeneration: func(uint64, []byte) bool { return true },
		Dial: func(_ context.Context, addr string) (*grpc.ClientConn, error) {
			l := map[string]*leader{"old": c.old, "new": c.new}[addr]
			return grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
				grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.lis.DialContext(ctx) }))
		},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = a.Run(ctx) })
	c.Agent = a
	c.stop = func() {
		cancel()
		running.Wait()
	}
	time.Sleep(5 * time.Second)
}

// call has the new leader call the node for a time.
func (c *twoClusters) call(length time.Duration) {
	for range length / (5 * time.Second) {
		err := c.FollowManagers(&api.ManagersCall{Generation: c.new.generation, Managers: []string{"new"}})
		if err != nil {
			c.t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
	}
}

func (c *twoClusters) expect(when string, generation uint64, running ...string) {
	c.t.Helper()
	if c.Generation() != generation || !slices.Equal(c.exec.Running(), running) {
		c.t.Fatalf("%s: generation %d with %v, want %d with %v", when, c.Generation(), c.exec.Running(), generation, running)
	}
}

func TestDrillTakesNoNode(t *testing.T) {
	afterRecovery(t, func(c *twoClusters) {
		c.call(10 * time.Second)
		if c.old.reported().GetRefused().GetManager() != "new" {
			t.Errorf("the node's own leader was told %v", c.old.reported())
		}
		c.old.srv.Stop()
		c.call(2 * recoverypb.FollowAfter)
		c.restart()
		c.call(2 * recoverypb.FollowAfter)
		c.expect("after a long outage and a restart", 0, "known", "later")
	})
}

func TestAdminAgrees(t *testing.T) {
	afterRecovery(t, func(c *twoClusters) {
		c.call(10 * time.Second)
		_, err := agent.RecoveryServer{Agent: c.Agent}.GiveWay(c.t.Context(), c.old.reported().Refused)
		if err != nil {
			c.t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		c.expect("although its leader lives", 7, "known", "later")
	})
}

func TestUnknownTasksStayUntilConfirmed(t *testing.T) {
	afterRecovery(t, func(c *twoClusters) {
		c.old.srv.Stop()
		c.call(recoverypb.FollowAfter - 10*time.Second)
		c.expect("while its manager may reboot", 0, "known", "later")
		c.call(20 * time.Second)
		c.expect("after the time", 7, "known", "later")
		kept := c.new.reported().GetKept()
		if len(kept) != 1 || kept[0].Service != "of-later" || !c.Kept("later") || c.Kept("known") {
			t.Errorf("reported as kept: %v", kept)
		}

		c.stop()
		c.new.tasks = append(c.new.tasks, assigned("later")) // ids are derived, so the recovered cluster may make the same again
		c.restart()
		rejected := func(r *api.TaskReport) bool { return r.TaskId == "later" && api.TaskState(r.State) == api.TaskRejected }
		if !slices.ContainsFunc(c.Reports(), rejected) {
			t.Errorf("a task with the id of a kept one: %v", c.Reports())
		}
		c.stop()
		c.new.tasks = c.new.tasks[:1]
		c.restart()
		c.expect("after restarts", 7, "known", "later")

		c.new.mu.Lock()
		c.new.remove = []string{"later", "known"}
		c.new.mu.Unlock()
		time.Sleep(10 * time.Second)
		c.expect("confirmed", 7, "known")
		if c.Kept("later") || c.exec.Starts("known") != 1 {
			t.Errorf("still kept: %v; the known task was started %d times", c.Kept("later"), c.exec.Starts("known"))
		}
	})
}
