package daemon

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/recoverypb"
	"skein/manager/api/whois"
)

// fakeNode is a daemon that answers what a search asks. The zero values are a healthy manager of this release.
type fakeNode struct {
	name, id, cluster string
	generation        uint64
	delay             time.Duration // of a login
	off, stopped      bool          // packets are dropped; the connection is refused
	worker, locked    bool
	noLeader          bool
	formerRelease     bool
	losesAnswers      bool // It carries out a write and then drops the connection.
}

// fakeWorld has machines that are named by one letter each.
type fakeWorld struct {
	mu     sync.Mutex
	nodes  []fakeNode
	writes []fakeNode // who has carried out each write
}

func newWorld(names string) *fakeWorld {
	w := &fakeWorld{}
	for name := range strings.SplitSeq(names, "") {
		w.nodes = append(w.nodes, fakeNode{name: name, id: "id-" + name, cluster: "ours"})
	}
	return w
}

func (w *fakeWorld) change(names string, change func(*fakeNode)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.nodes {
		if strings.Contains(names, w.nodes[i].name) {
			change(&w.nodes[i])
		}
	}
}

func (w *fakeWorld) node(name string) (node fakeNode) {
	w.change(name, func(n *fakeNode) { node = *n })
	return node
}

func (w *fakeWorld) takeWrites() []fakeNode {
	w.mu.Lock()
	defer w.mu.Unlock()
	writes := slices.Clone(w.writes)
	w.writes = nil
	return writes
}

func labelled(name, login string) swarm.Node {
	node := swarm.Node{ID: "id-" + name, Description: swarm.NodeDescription{Hostname: name}}
	node.Spec.Role = swarm.NodeRoleManager
	node.Spec.Labels = map[string]string{LabelSSH: login}
	return node
}

func (w *fakeWorld) managers(cluster string) (managers []swarm.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.nodes {
		if n.cluster == cluster && !n.worker {
			manager := labelled(n.name, "root@"+n.name)
			manager.ID = n.id
			// The leader has not noticed any fault yet, which is the worst case.
			manager.Status.State = swarm.NodeStateReady
			manager.ManagerStatus = &swarm.ManagerStatus{Reachability: swarm.ReachabilityReachable}
			managers = append(managers, manager)
		}
	}
	return managers
}

func (w *fakeWorld) dial(ctx context.Context, host string) (net.Conn, error) {
	machine, _ := machineAt(host)
	node := w.node(machine.Host)
	if node.off {
		node.delay = 20 * time.Second
	}
	select {
	case <-time.After(node.delay):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if node.off || node.stopped {
		return nil, errors.New("no connection")
	}
	ours, theirs := net.Pipe()
	go w.serve(node, theirs)
	return ours, nil
}

func (w *fakeWorld) serve(node fakeNode, conn net.Conn) {
	defer conn.Close()
	requests := bufio.NewReader(conn)
	for {
		req, err := http.ReadRequest(requests)
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, req.Body)
		if isWrite := req.Method != http.MethodGet && req.Method != http.MethodHead; isWrite {
			w.mu.Lock()
			w.writes = append(w.writes, node)
			w.mu.Unlock()
			if node.losesAnswers {
				return
			}
		}
		if req.URL.Path == "/nodes" && node.noLeader {
			continue // It waits for a leader until the client gives up.
		}
		recorder := httptest.NewRecorder()
		_ = json.NewEncoder(recorder).Encode(w.answer(node, req.URL.Path, recorder.Header()))
		resp := recorder.Result()
		resp.Request = req
		resp.ContentLength = int64(recorder.Body.Len())
		_ = resp.Write(conn)
	}
}

func (w *fakeWorld) answer(node fakeNode, path string, headers http.Header) any {
	info := swarm.Info{NodeID: node.id, LocalNodeState: swarm.LocalNodeStateActive, ControlAvailable: !node.worker}
	self := whois.Node{ID: node.id, ClusterID: node.cluster, Generation: node.generation}
	if node.cluster == "" || node.locked {
		info = swarm.Info{LocalNodeState: swarm.LocalNodeStateInactive}
		self = whois.Node{}
	}
	if node.locked {
		info.LocalNodeState = swarm.LocalNodeStateLocked
	}
	headers.Set("Swarm", string(info.LocalNodeState))
	if info.ControlAvailable {
		headers.Set("Swarm", "active/manager")
	}
	if !node.formerRelease {
		self.Set(headers)
	}
	switch path {
	case "/nodes":
		return w.managers(node.cluster)
	case "/skein/recovery":
		return recoverypb.Status{Recovered: recoverypb.TimeOf(node.generation)}
	}
	if info.ControlAvailable && !node.noLeader {
		info.Cluster = &swarm.ClusterInfo{ID: node.cluster}
	}
	return struct{ Swarm swarm.Info }{info}
}

// fakeCommand is one run of the command line.
type fakeCommand struct {
	*connector
	notes *strings.Builder
}

func (w *fakeWorld) command(t *testing.T, record *Context, scope Scope) fakeCommand {
	notes := &strings.Builder{}
	loaded := Context{Name: record.Name}
	if err := json.Unmarshal(record.encode(), &loaded); err != nil {
		t.Fatal(err)
	}
	save := func(change func(*Context)) error {
		change(record)
		return nil
	}
	return fakeCommand{&connector{ctx: t.Context(), notes: notes, versions: &versionCheck{}, save: save, search: search{record: loaded, scope: scope, dial: w.dial}}, notes}
}

func (c fakeCommand) write() error {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return c.dial(ctx) }
	resp, err := (&http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}).Post("http://skein/write", "", nil)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// usedContext returns a context of machine a after its first command.
func (w *fakeWorld) usedContext(t *testing.T) *Context {
	record := &Context{Name: "prod", Host: "ssh://root@a", Endpoint: "ssh://root@a", EndpointFollows: true}
	if err := w.command(t, record, AnyManager).write(); err != nil {
		t.Fatal(err)
	}
	w.takeWrites()
	return record
}

func switchOff(n *fakeNode)    { n.off = true }
func stopDaemon(n *fakeNode)   { n.stopped = true }
func demote(n *fakeNode)       { n.worker = true }
func lock(n *fakeNode)         { n.locked = true }
func cutOff(n *fakeNode)       { n.noLeader = true }
func reinstall(n *fakeNode)    { n.cluster = "" }
func rejoin(n *fakeNode)       { n.id = "again-" + n.name }
func recoverCopy(n *fakeNode)  { n.generation = 1_700_000_000 }
func slowDown(n *fakeNode)     { n.delay = 8 * time.Second }
func slowDownMore(n *fakeNode) { n.delay = 12 * time.Second }
func loseAnswers(n *fakeNode)  { n.losesAnswers = true }

func rebuild(n *fakeNode) {
	n.cluster = "theirs"
	n.id = "their-" + n.name
}
