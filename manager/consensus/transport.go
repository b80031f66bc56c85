package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// How often a follower is sent the commit index that it has already. That is how a broken connection is noticed.
const (
	repeatEvery = 500 * time.Millisecond
	repeatIdle  = 2 * time.Second // while everything is committed, and heartbeats are answered
)

// quietTransport drops the empty requests that raft repeats after each Timing.Commit. That time is short so that followers learn of a
// commit soon, and raft sends one whether or not there was any. Heartbeats take another way and are all sent.
type quietTransport struct {
	*raft.NetworkTransport
	node *Node
}

// AppendEntries implements raft.Transport. Heartbeats take this way.
func (t quietTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	// A leader that has just been short of processor time may be so again, and needs all of its lease.
	if isHeartbeat(req) && !t.node.stalls.recent(time.Now()) {
		t.node.logs.idleBeats.awaitTurn(id, t.node.cfg.Timing.idleBeat())
	}
	t.node.stalls.heard()
	if t.node.withdrawal.active() {
		return errUnfit
	}
	sent := time.Now()
	err := t.NetworkTransport.AppendEntries(id, target, req, resp)
	t.node.recordContact(string(id), sent, err)
	if err != nil { // a follower that has restarted needs the commit index again
		t.node.logs.rest.interrupt()
		t.node.logs.idleBeats.noteActivity()
	}
	return err
}

// AppendEntriesPipeline implements raft.Transport.
func (t quietTransport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return &quietPipeline{AppendPipeline: withdrawablePipeline{p, t.node.withdrawal}, rest: &t.node.logs.rest}, nil
}

type quietPipeline struct {
	raft.AppendPipeline
	last position
	sent time.Time
	idle bool // the last request was a repeat, and everything is committed
	rest *rest
}

// position is all that an empty request tells a follower.
type position struct{ term, entry, commit uint64 }

// AppendEntries implements raft.AppendPipeline. A dropped request has no future and no answer, so it never counts as contact.
func (p *quietPipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	at := position{req.Term, req.PrevLogEntry, req.LeaderCommitIndex}
	repeat := len(req.Entries) == 0 && at == p.last
	if repeat && time.Since(p.sent) < repeatEvery && (!p.idle || !p.rest.after(at.entry)) {
		return nil, nil
	}
	p.last, p.sent, p.idle = at, time.Now(), repeat && at.commit == at.entry
	return p.AppendPipeline.AppendEntries(req, resp)
}
