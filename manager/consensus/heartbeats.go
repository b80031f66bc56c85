package consensus

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// maxTermJump is more elections than a manager usually misses. One that did learns the term from the leader's entries, which take another way.
const maxTermJump = 100

var errForeign = errors.New("the heartbeat is of another raft group")

// SetHeartbeatHandler implements raft.Transport.
func (t quietTransport) SetHeartbeatHandler(fastPath func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) { t.node.receiveHeartbeat(rpc, fastPath) })
}

// receiveHeartbeat chooses a heartbeat's way into Raft.
//
// The fast path answers even while Raft's main goroutine waits for the disk. But it also changes the role and the term behind that
// goroutine's back: a deposed leader could append an entry under its successor's term, and keep it for good (hashicorp/raft#695).
// So it is only for heartbeats that change neither.
func (n *Node) receiveHeartbeat(rpc raft.RPC, fastPath func(raft.RPC)) {
	<-n.started
	n.stalls.heard()
	term := rpc.Command.(*raft.AppendEntriesRequest).Term // The transport takes nothing else for a heartbeat.
	if n.beats.foreign(term) {
		rpc.Respond(nil, errForeign)
		return
	}
	followsSender := n.raft.CurrentTerm() == term && n.raft.State() == raft.Follower && !n.withdrawal.active()
	if followsSender && n.beats.pass(term, func() { fastPath(rpc) }) {
		return
	}
	if !n.passToRaft(rpc) {
		n.withdrawal.overhear(rpc)
		refuse(rpc)
	}
}

// heartbeatGate keeps the term as it is, and the log open, while a heartbeat is on the fast path.
//
// A follower may stand for election just after receiveHeartbeat has looked at it. The heartbeat then makes it a follower again, and
// writes the heartbeat's term. That is harmless before the election has raised the term, but afterwards it would set the term back.
type heartbeatGate struct {
	mu     sync.RWMutex
	closed bool
	term   atomic.Uint64 // which Raft has, or is writing; changed under mu
}

// pass calls handle if the term is still the current one, and reports whether it did.
func (g *heartbeatGate) pass(term uint64, handle func()) bool {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if g.closed || term != g.term.Load() {
		return false
	}
	handle()
	return true
}

// enterTerm waits for the heartbeats of the former term that are under way.
func (g *heartbeatGate) enterTerm(term uint64) {
	if term == g.term.Load() {
		return // The caller may be such a heartbeat, which must not wait for itself.
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.term.Store(term)
}

// close waits for the heartbeats under way. Raft does not, so one could write its term to a log that is closed, and panic.
func (g *heartbeatGate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
}

// foreign reports whether a heartbeat comes from a recovered cluster, whose terms begin at the time of the recovery. Its managers, if they are
// of an older version, send some to depose the leader of the cluster that they were made of.
func (g *heartbeatGate) foreign(term uint64) bool {
	own := g.term.Load() // A new manager has none.
	return own != 0 && term > own+maxTermJump
}

// gatedTerms tells the gate of each term. Raft writes a term before it uses it, also the one that it starts with.
type gatedTerms struct {
	raft.StableStore
	gate *heartbeatGate
}

// SetUint64 implements raft.StableStore.
func (s gatedTerms) SetUint64(key []byte, value uint64) error {
	if string(key) == "CurrentTerm" {
		s.gate.enterTerm(value)
	}
	return s.StableStore.SetUint64(key, value)
}
