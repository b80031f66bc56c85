// Package usage tells the leader how much CPU and memory tasks use. It asks each node once a round, about the tasks that its caller
// names and no others, and believes a node only about those. Nothing goes through the Raft log.
package usage

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"skein/manager/api/usagepb"
	"skein/manager/auth/authz"
	"skein/manager/store"
)

const (
	callTimeout = 2 * time.Second
	// No machine has more. They keep sums of what nodes claim from overflowing.
	maxCPUs        = 1 << 14
	maxMemoryBytes = 1 << 48
	maxDiskBytes   = 1 << 49
)

// MaxLookups bounds the failed look-ups that are kept of a task or a service.
const MaxLookups = 16

// Task names a task to measure.
type Task struct {
	ID, NodeID string
	Limits     *usagepb.Limits // its node sets them first; nil: they stay
}

// Use is what a task uses.
type Use struct {
	CPUs          float64   // the mean since the round before
	MemoryBytes   int64     // without cached files
	LimitsError   string    // why it does not have the limits that were sent
	LastKill      time.Time // of one of its processes, for lack of memory
	FailedLookups []string  // names without a dot that it could not resolve lately
}

// Round is the result of asking all nodes once.
type Round struct {
	Tasks  map[string]Use   // by id: those that ran in this round and in the one before
	Failed map[string]error // by id: the nodes that did not answer
}

// Sampler keeps connections and CPU counters from one round to the next. It is for one goroutine.
type Sampler struct {
	store *store.Store
	dial  func(id, addr string) (*grpc.ClientConn, error)
	nodes map[string]*node
}

type node struct {
	conn *grpc.ClientConn
	last map[string]*usagepb.TaskSample
}

// NewSampler returns a sampler without connections.
func NewSampler(s *store.Store, dial func(id, addr string) (*grpc.ClientConn, error)) *Sampler {
	return &Sampler{store: s, dial: dial, nodes: map[string]*node{}}
}

// Close closes all connections. A later round opens new ones.
func (s *Sampler) Close() { s.Sample(context.Background(), nil) }

// Sample measures tasks, within two seconds. Nodes that have none of them are disconnected.
func (s *Sampler) Sample(ctx context.Context, tasks []Task) Round {
	byNode := map[string][]*usagepb.Task{}
	for _, t := range tasks {
		byNode[t.NodeID] = append(byNode[t.NodeID], &usagepb.Task{Id: t.ID, Limits: t.Limits})
	}
	for id, n := range s.nodes {
		if byNode[id] == nil {
			n.disconnect()
			delete(s.nodes, id)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	round := Round{Tasks: make(map[string]Use, len(tasks)), Failed: map[string]error{}}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for id, asked := range byNode {
		if s.nodes[id] == nil {
			s.nodes[id] = &node{}
		}
		n := s.nodes[id]
		calls.Go(func() {
			reply, err := s.call(ctx, id, n, asked)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				round.Failed[id] = err
				return
			}
			n.take(asked, reply, round.Tasks)
		})
	}
	calls.Wait()
	return round
}

func (s *Sampler) call(ctx context.Context, id string, n *node, tasks []*usagepb.Task) (_ *usagepb.SampleReply, err error) {
	var rec *store.Node
	if s.store.View(func(tx store.ReadTx) { rec = tx.Node(id) }); rec == nil || rec.Status.GetState() == "down" {
		return nil, errors.New("it is down")
	}
	if n.conn == nil {
		if n.conn, err = s.dial(id, rec.RpcAddr); err != nil {
			return nil, err
		}
	}
	var from peer.Peer
	reply, err := usagepb.NewUsageClient(n.conn).Sample(ctx, &usagepb.SampleRequest{Tasks: tasks}, grpc.Peer(&from))
	if err == nil && !authz.IsNode(from, id) {
		err = fmt.Errorf("another node answers at %s", rec.RpcAddr)
	}
	if err != nil {
		n.disconnect() // its address may have changed
	}
	return reply, err
}

// take turns a node's counters into rates.
func (n *node) take(asked []*usagepb.Task, reply *usagepb.SampleReply, into map[string]Use) {
	samples := make(map[string]*usagepb.TaskSample, len(asked))
	for _, t := range asked {
		samples[t.Id] = nil
	}
	for _, now := range reply.Tasks {
		if _, own := samples[now.Id]; !own || min(now.ClockNanos, now.CpuNanos, now.MemoryBytes) < 0 {
			continue
		}
		samples[now.Id] = now
		if was := n.last[now.Id]; was != nil && now.ClockNanos > was.ClockNanos && now.CpuNanos >= was.CpuNanos {
			cpus := float64(now.CpuNanos-was.CpuNanos) / float64(now.ClockNanos-was.ClockNanos)
			use := Use{CPUs: min(cpus, maxCPUs), MemoryBytes: min(now.MemoryBytes, maxMemoryBytes), LimitsError: fmt.Sprintf("%.200s", now.LimitsError)}
			if now.KillNanos > 0 {
				use.LastKill = time.Now().Add(-time.Duration(max(0, now.ClockNanos-now.KillNanos)))
			}
			for _, name := range now.FailedLookups[:min(len(now.FailedLookups), MaxLookups)] {
				use.FailedLookups = append(use.FailedLookups, fmt.Sprintf("%.63s", name))
			}
			into[now.Id] = use
		}
	}
	n.last = samples
}

func (n *node) disconnect() {
	if n.conn != nil {
		_ = n.conn.Close() // fails only when it is closed
		n.conn = nil
	}
}
