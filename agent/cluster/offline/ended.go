// This file takes tasks that ended out of rotation while no leader does. After a reboot these are all tasks of the node, and its tunnel
// answers again, so the other nodes have to be told. A task is never started twice, which is why such a notice cannot go stale.

package offline

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"skein/agent"
	"skein/manager/api"
	"skein/runtime/aligned"
)

const (
	announceEvery = 500 * time.Millisecond // while there is no leader
	callTimeout   = 3 * time.Second
	callsAtOnce   = 16
	// maxCallPause bounds the growing pause between calls to a node that does not answer.
	maxCallPause = 5 * time.Second
)

// TasksEnded takes tasks out of rotation on this node. A node is believed only about its own tasks.
func (g *Guard) TasksEnded(ctx context.Context, nodeID string, tasks []string) {
	g.apply.Lock()
	defer g.apply.Unlock()
	g.mu.Lock()
	before := len(g.ended)
	tables := all(g.tables)
	for _, task := range tasks {
		if node, listed := readyOn(tables, task); listed && node == nodeID {
			g.ended[task] = true
		}
	}
	changed := len(g.ended) != before
	g.mu.Unlock()
	if changed {
		g.cfg.Logger.Warn("tasks have ended and there is no leader; sending them no new connections", "node", nodeID)
		g.cfg.Network.SetTables(ctx, g.current()) // what fails is tried again with the next tables
		g.keep()
	}
}

// readyOn returns the node of a task that a table lists as ready.
func readyOn(tables []agent.Table, task string) (nodeID string, listed bool) {
	for _, t := range tables {
		if e := t.Endpoints.Get(task); e.GetState() == ready {
			return t.Nodes.Get(e.NodeIndex).GetNodeId(), true
		}
	}
	return "", false
}

// HasTables reports whether the Guard knows whose tasks are whose. Until then TasksEnded has no effect.
func (g *Guard) HasTables() bool { return g.recorded().NodeIndex != 0 }

func (g *Guard) recorded() agent.Tables {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.tables
}

// Announcer tells its own Guard and those of the other nodes which tasks have ended here. All exported members are required.
type Announcer struct {
	Guard   *Guard
	NodeID  string
	Reports func() []*api.TaskReport
	// Tell calls Guard.TasksEnded on another node.
	Tell func(ctx context.Context, to *api.NodeEndpoint, tasks []string) error
	// GossipWatches reports whether gossip would tell of a node's death.
	GossipWatches func(nodeID string) bool

	wasLed bool // at some time since the daemon started
	tasks  []string
	calls  map[string]*call // about these tasks, by node id
}

// call is how far one node has been told.
type call struct {
	done     bool
	failures int
	retryAt  time.Time
}

// Run announces until ctx is done.
func (a *Announcer) Run(ctx context.Context) error {
	next := time.After(announceEvery)
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-next:
		}
		if a.Guard.cfg.Led() {
			a.wasLed = true
			next = aligned.After(tellEvery)
			continue
		}
		a.announce(ctx)
		next = time.After(announceEvery)
	}
}

func (a *Announcer) announce(ctx context.Context) {
	recorded := a.Guard.recorded()
	tables := all(recorded)
	if tasks := a.endedTasks(tables); a.calls == nil || !slices.Equal(tasks, a.tasks) {
		a.tasks = tasks
		a.calls = map[string]*call{}
		a.Guard.TasksEnded(ctx, a.NodeID, tasks)
	}
	// A node that boots at another address has a new WireGuard key, and then even nodes that take the call are out of reach.
	mayLackKey := !a.wasLed && recorded.Mesh.Underlay.GetEncryption() != api.Encryption_OFF
	var running sync.WaitGroup
	for _, node := range a.dueNodes(tables) {
		c := a.calls[node.NodeId]
		running.Go(func() {
			bounded, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			c.done = a.Tell(bounded, node, a.tasks) == nil
			if !c.done || mayLackKey {
				a.Guard.Suspect(node.NodeId)
			}
			if !c.done {
				c.failures++
				c.retryAt = time.Now().Add(min(time.Duration(c.failures)*announceEvery, maxCallPause))
			}
		})
	}
	running.Wait()
}

// endedTasks returns, sorted, this node's tasks that have ended and that the tables still list as ready.
func (a *Announcer) endedTasks(tables []agent.Table) []string {
	var tasks []string
	for _, r := range a.Reports() {
		if _, listed := readyOn(tables, r.TaskId); listed && api.TaskState(r.State).Terminal() {
			tasks = append(tasks, r.TaskId)
		}
	}
	slices.Sort(tasks)
	return tasks
}

// needsCall reports whether a node is called. With nothing to tell, the call is what shows whether it is dead.
// Gossip cannot show that of a node which it has never heard of, and it is the managers who introduce the members.
func (a *Announcer) needsCall(nodeID string) bool {
	return len(a.tasks) > 0 || !a.wasLed || !a.GossipWatches(nodeID)
}

// dueNodes returns the next nodes to call.
func (a *Announcer) dueNodes(tables []agent.Table) []*api.NodeEndpoint {
	nodes := map[uint32]*api.NodeEndpoint{}
	for _, t := range tables {
		maps.Insert(nodes, t.Nodes.All())
	}
	var due []*api.NodeEndpoint
	for _, node := range nodes {
		if node.NodeId == a.NodeID || node.RpcAddr == "" { // an older leader has sent no addresses
			continue
		}
		if !a.needsCall(node.NodeId) {
			continue
		}
		if a.calls[node.NodeId] == nil {
			a.calls[node.NodeId] = &call{}
		}
		if c := a.calls[node.NodeId]; !c.done && !time.Now().Before(c.retryAt) && len(due) < callsAtOnce {
			due = append(due, node)
		}
	}
	return due
}
