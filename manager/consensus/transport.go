package consensus

import (
	"time"

	"sync"

	"github.com/hashicorp/raft"
)

// repeatEvery is how often an idle follower is sent the commit index that it has already. That is how a broken connection is noticed.
const repeatEvery = 500 * time.Millisecond

// quietTransport drops the empty requests that raft repeats after each Timing.Commit. That time is short so that followers learn of a
// commit soon, and raft sends one whether or not there was any. Heartbeats take another way and are all sent.
type quietTransport struct {
	*raft.NetworkTransport
	node *Node
}

// SetHeartbeatHandler implements raft.Transport.
func (t quietTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		t.node.stalls.heard()
		t.node.beats.pass(func() { handle(rpc) })
	})
}

// AppendEntries implements raft.Transport. Heartbeats take this way.
func (t quietTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	t.node.stalls.heard()
	return t.NetworkTransport.AppendEntries(id, target, req, resp)
}

// heartbeatGate ends heartbeats before raft stops. Raft handles them on the transport's goroutines and does not wait for those, so one
// could write its term to a log that is closed, and panic.
type heartbeatGate struct {
	mu     sync.RWMutex
	closed bool
}

func (g *heartbeatGate) pass(handle func()) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if !g.closed {
		handle()
	}
}

// close waits for the heartbeats under way. Later ones get no answer.
func (g *heartbeatGate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
}

// AppendEntriesPipeline implements raft.Transport.
func (t quietTransport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return &quietPipeline{AppendPipeline: p, rest: t.node.restAfter}, nil
}

type quietPipeline struct {
	raft.AppendPipeline
	last position
	sent time.Time
	idle bool // the last request was a repeat, and everything is committed
	rest func(entry uint64)
}

// position is all that an empty request tells a follower.
type position struct{ term, entry, commit uint64 }

// AppendEntries implements raft.AppendPipeline. A dropped request has no future and no answer, so it never counts as contact.
func (p *quietPipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	at := position{req.Term, req.PrevLogEntry, req.LeaderCommitIndex}
	repeat := len(req.Entries) == 0 && at == p.last
	if repeat && time.Since(p.sent) < repeatEvery {
		if p.idle {
			p.rest(at.entry)
		}
		return nil, nil
	}
	p.last, p.sent, p.idle = at, time.Now(), repeat && at.commit == at.entry
	return p.AppendPipeline.AppendEntries(req, resp)
}

// restAfter holds up the replication to an idle follower, which raft would wake after each Timing.Commit. A later entry ends the rest at once.
func (n *Node) restAfter(entry uint64) {
	select {
	case <-n.logs.tail.beyond(entry):
	case <-n.closed:
	case <-time.After(repeatEvery / 2):
	}
}

// logTail notifies of entries that are appended to the log.
type logTail struct {
	mu    sync.Mutex
	last  uint64
	moved chan struct{} // nil: nobody waits
}

func (t *logTail) set(last uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.moved != nil {
		close(t.moved)
	}
	t.last, t.moved = last, nil
}

// beyond returns a channel that is closed when entry is no longer the last one.
func (t *logTail) beyond(entry uint64) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last != entry {
		done := make(chan struct{})
		close(done)
		return done
	}
	if t.moved == nil {
		t.moved = make(chan struct{})
	}
	return t.moved
}
