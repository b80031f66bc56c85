package member

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"

	"skein/agent"
	"skein/agent/task/tasktest"
	"skein/manager/api"
	"skein/manager/api/route"
)

// patience bounds each wait. None takes it unless the test fails.
const patience = time.Minute

// machine is a node without a kernel. Its Member, with agent and manager, is real, and talks to others over loopback.
type machine struct {
	*Member
	t     *testing.T
	name  string
	state string // directory
	addr  string
	tasks *tasktest.Executor
	news  chan struct{} // capacity 1: the Member has logged something

	applied chan struct{} // capacity 1: an agent has applied tables
	// surviving is what Network.Surviving returns; nil: the machine has rebooted.
	surviving agent.Network

	mu     sync.Mutex
	onStep func(step string) error
}

var machines atomic.Uint32

// newMachine boots one that is in no cluster. It has an address of loopback to itself, so nobody takes its port while it is down.
func newMachine(t *testing.T) *machine {
	n := machines.Add(1)
	l := must(net.Listen("tcp", fmt.Sprintf("127.%d.%d.%d:0", 1+os.Getpid()%250, n/250, 1+n%250)))
	must(0, l.Close())
	m := &machine{
		t: t, name: fmt.Sprint("n", n), state: filepath.Join(t.TempDir(), "state"), addr: l.Addr().String(),
		tasks: tasktest.NewExecutor(), news: make(chan struct{}, 1), applied: make(chan struct{}, 1),
	}
	must(0, os.Mkdir(m.state, 0o700))
	m.boot()
	t.Cleanup(func() { m.Close() })
	return m
}

// idle returns a Member of which only the files are used.
func idle(t *testing.T, cfg Config) *Member {
	cfg.Logger = slog.New(slog.DiscardHandler)
	return New(cfg, NewCluster(filepath.Join(t.TempDir(), "cluster")), Node{})
}

func (m *machine) boot() {
	log := slog.New(slog.NewTextHandler(m, nil)).With("machine", m.name)
	fake := fakeNode{m}
	m.Member = New(
		Config{Hostname: m.name, ListenAddr: m.addr, AdvertiseAddr: m.addr, Reserve: 1 << 20, Logger: log},
		NewCluster(filepath.Join(m.state, "cluster")),
		Node{Tasks: m.tasks, Containers: fake, Network: fake, Host: fake, Proxy: fake, Services: fake},
	)
	m.Resume()
}

func (m *machine) restart() {
	m.Close()
	m.boot()
}

// Write takes the log.
func (m *machine) Write(line []byte) (int, error) {
	select {
	case m.news <- struct{}{}:
	default:
	}
	return m.t.Output().Write(line)
}

// await returns when cond holds and no operation is under way. It looks again after each line of the log: every change has one.
func (m *machine) await(what string, cond func() bool) {
	m.t.Helper()
	timeout := time.After(patience)
	for {
		m.op.Lock()
		ok := cond()
		m.op.Unlock()
		if ok {
			return
		}
		select {
		case <-m.news:
		case <-timeout:
			m.t.Fatalf("%s is not %s: %+v", m.name, what, m.info())
		}
	}
}

// awaitRole returns when the node works in a role, and has a session.
func (m *machine) awaitRole(role string) {
	m.t.Helper()
	m.await(role, func() bool { return m.current() != nil && m.current().role == role })
	m.ok(m.current().joined(m.t.Context()))
	if got := m.info().ControlAvailable; got != (role == api.RoleManager) {
		m.t.Fatalf("%s is a %s, and ControlAvailable is %v", m.name, role, got)
	}
}

func (m *machine) ok(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("%s: %v", m.name, err)
	}
}

func (m *machine) info() swarm.Info { return m.SwarmInfo(m.t.Context()) }

func (m *machine) wantState(want swarm.LocalNodeState) {
	m.t.Helper()
	if in := m.info(); in.LocalNodeState != want {
		m.t.Fatalf("%s is %s (%s), want %s", m.name, in.LocalNodeState, in.Error, want)
	}
}

// wantFiles checks which patterns match in the state directory.
func (m *machine) wantFiles(want map[string]bool) {
	m.t.Helper()
	for pattern, there := range want {
		if found := must(filepath.Glob(filepath.Join(m.state, pattern))); (len(found) > 0) != there {
			m.t.Errorf("%s has %v for %s, want any: %v", m.name, found, pattern, there)
		}
	}
}

func (m *machine) control() api.ControlClient { return must(m.Control(m.t.Context())) }

func (m *machine) swarm() (s swarm.Swarm) {
	m.t.Helper()
	reply, err := m.control().GetCluster(m.t.Context(), &api.GetRequest{})
	m.ok(err)
	m.ok(json.Unmarshal(reply.Json, &s))
	return s
}

func (m *machine) record(of *machine) (n swarm.Node) {
	m.t.Helper()
	reply, err := m.control().GetNode(m.t.Context(), &api.GetRequest{Ref: of.info().NodeID})
	m.ok(err)
	m.ok(json.Unmarshal(reply.Json, &n))
	return n
}

// change repeats a write of a node's record while that fails because the node has reported something meanwhile.
func (m *machine) change(of *machine, write func(swarm.Node) error) {
	m.t.Helper()
	for {
		n := m.record(of)
		err := write(n)
		if err == nil || m.record(of).Version == n.Version {
			m.ok(err)
			return
		}
	}
}

// setRole has this manager give a node another role.
func (m *machine) setRole(of *machine, role swarm.NodeRole) {
	m.t.Helper()
	m.change(of, func(n swarm.Node) error {
		n.Spec.Role = role
		update := &api.UpdateRequest{Ref: n.ID, Version: n.Version.Index, SpecJson: must(json.Marshal(n.Spec))}
		_, err := m.control().UpdateNode(m.t.Context(), update)
		return err
	})
}

// founded returns the only manager of a new cluster.
func founded(t *testing.T, req swarm.InitRequest) *machine {
	t.Helper()
	m := newMachine(t)
	_, err := m.SwarmInit(t.Context(), req)
	m.ok(err)
	return m
}

func (m *machine) invitation(role string) swarm.JoinRequest {
	tokens := m.swarm().JoinTokens
	req := swarm.JoinRequest{RemoteAddrs: []string{m.addr}, JoinToken: tokens.Worker}
	if role == api.RoleManager {
		req.JoinToken = tokens.Manager
	}
	return req
}

// add returns a new node of the cluster whose leader this is; at most one may be a manager.
func (m *machine) add(role string) *machine {
	m.t.Helper()
	other := newMachine(m.t)
	other.ok(other.SwarmJoin(m.t.Context(), m.invitation(role)))
	if role == api.RoleManager {
		m.awaitVote(other)
	}
	return other
}

// awaitVote returns when this leader's group has the other manager as its second voter.
func (m *machine) awaitVote(other *machine) {
	m.t.Helper()
	m.await("one of two voters", func() bool { return len(m.current().manager.Managers()) == 2 })
	m.setRole(other, swarm.NodeRoleManager) // a write: once it is committed, the other knows of its vote, too
}

// atSteps has f called whenever the Member does one of the fake node's steps. Its error is that of the step.
func (m *machine) atSteps(f func(step string) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.onStep = f
}

func (m *machine) step(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.onStep == nil {
		return nil
	}
	return m.onStep(name)
}

// killedAt runs op, and then boots the machine from its disk as that was at a step of op.
func (m *machine) killedAt(step string, op func()) {
	m.t.Helper()
	disk := filepath.Join(m.t.TempDir(), "disk")
	m.atSteps(func(at string) error {
		if at != step {
			return nil
		}
		return exec.Command("cp", "-a", m.state, disk).Run()
	})
	op()
	m.Close()
	m.atSteps(nil)
	m.ok(os.RemoveAll(m.state))
	m.ok(os.Rename(disk, m.state))
	m.boot()
}

// Steps of the fake node. At each, no manager of the machine has its log open.
const (
	stepStart  = "start"  // identity and keys are written, nothing runs yet
	stepRoutes = "routes" // the first of leaving
	stepDetach = "detach" // the tasks are gone
	stepRemove = "remove" // the last before the files go
)

// fakeNode is all of Node but the tasks.
type fakeNode struct{ m *machine }

func (f fakeNode) Register(s grpc.ServiceRegistrar, called func(*api.ManagersCall) error, ended func(context.Context, []string) error) {
	srv := agent.NewServer(nil, f)
	srv.Called = called
	srv.Ended = ended
	api.RegisterAgentServer(s, srv)
	_ = f.m.step(stepStart)
}

func (f fakeNode) Leave(context.Context)        { _ = f.m.step(stepRoutes) }
func (f fakeNode) Detach(context.Context) error { return f.m.step(stepDetach) }
func (f fakeNode) Remove(context.Context) error { return f.m.step(stepRemove) }

func (f fakeNode) Tables() agent.Network {
	network := tasktest.NewNetwork()
	network.OnChange(func(agent.Tables) {
		select {
		case f.m.applied <- struct{}{}:
		default:
		}
	})
	return network
}

func (f fakeNode) Surviving() (agent.Network, bool) { return f.m.surviving, f.m.surviving != nil }

func (fakeNode) NewlySilent(context.Context, []uint32, time.Duration) bool { return false }
func (fakeNode) FactsChanged() <-chan struct{}                             { return nil }

func (fakeNode) Started(string) bool                                   { return true }
func (fakeNode) HasVolume(context.Context, string) (bool, error)       { return false, nil }
func (fakeNode) Left(context.Context) error                            { return nil }
func (fakeNode) EndAfter(context.Context, string, time.Duration) error { return nil }
func (fakeNode) Silent(context.Context, []uint32) ([]uint32, error)    { return nil, nil }
func (fakeNode) Addrs() []string                                       { return nil }
func (fakeNode) Facts(context.Context) (*api.NodeFacts, error)         { return &api.NodeFacts{}, nil }
func (fakeNode) CryptKeys() *api.NodeCrypt                             { return nil }
func (fakeNode) CryptKeysChanged() <-chan struct{}                     { return nil }
func (fakeNode) Routes() ([]netip.Prefix, error)                       { return nil, nil }
func (fakeNode) TestTransport(route.Route) http.RoundTripper           { return nil }
func (fakeNode) AskApp(context.Context, string) error                  { return nil }
func (fakeNode) Parts(Links) map[string]func(context.Context) error    { return nil }
func (fakeNode) Connected()                                            {}
func (fakeNode) SetRegistryTokens([]*api.RegistryToken)                {}

func (fakeNode) CheckNetworks(context.Context, *api.NetCheckRequest) (*api.NetCheckNode, error) {
	return &api.NetCheckNode{}, nil
}

func (fakeNode) Follow(context.Context, string, func(context.Context) (*grpc.ClientConn, error)) error {
	return nil
}

func (fakeNode) Inside(netip.Prefix, uint32) (netip.Addr, bool) { return netip.Addr{}, false }
func (fakeNode) RelayTo(uint32) (uint32, bool)                  { return 0, false }
func (fakeNode) UseRelay(func(via, to uint32, packet []byte))   {}
func (fakeNode) Relayed(_, _ uint32, _ []byte)                  {}
