package consensus

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

var errUnfit = errors.New("the disk of this manager is unfit")

// withdrawal takes a manager that cannot write out of the group for a while. Raft cannot be asked to step down, because its main goroutine
// may be waiting for the disk, while other goroutines go on sending heartbeats. So the transport drops all messages in both directions.
// To Raft that is a partition, which is always safe.
type withdrawal struct {
	changed chan struct{} // capacity 1: tells the Observer that the leader may be another

	mu        sync.Mutex
	withdrawn bool
	begun     chan struct{} // closed while withdrawn
	leader    Peer          // the sender of the last heartbeat that was refused
	heardAt   time.Time
}

func newWithdrawal() *withdrawal {
	return &withdrawal{changed: make(chan struct{}, 1), begun: make(chan struct{})}
}

func (w *withdrawal) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.withdrawn = true
	w.leader = Peer{}
	close(w.begun)
	nudge(w.changed)
}

// endIf ends the withdrawal if allowed says so. Nobody sees the withdrawal between that answer and its end.
func (w *withdrawal) endIf(allowed func() bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !allowed() {
		return false
	}
	w.withdrawn = false
	w.begun = make(chan struct{})
	nudge(w.changed)
	return true
}

func (w *withdrawal) active() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.withdrawn
}

// whenActive returns a channel that is closed as soon as this manager is withdrawn.
func (w *withdrawal) whenActive() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.begun
}

// overhear notes who sent a heartbeat. Raft accepts a new leader only after it has written the term, but this manager must send its
// agents and requests there now.
func (w *withdrawal) overhear(heartbeat raft.RPC) {
	request, ok := heartbeat.Command.(*raft.AppendEntriesRequest)
	if !ok {
		return
	}
	sender := Peer{ID: string(request.ID), Addr: string(request.Addr)}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.heardAt = time.Now()
	if sender != w.leader {
		w.leader = sender
		nudge(w.changed)
	}
}

// overheardLeader returns the manager that sent a heartbeat within maxAge, if any did.
func (w *withdrawal) overheardLeader(maxAge time.Duration) Peer {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.heardAt) > maxAge {
		w.leader = Peer{}
	}
	return w.leader
}

// askRaft makes a request of Raft's main goroutine and waits for the answer. Even making the request can block behind a hung disk.
func (n *Node) askRaft(ctx context.Context, request func() raft.Future) error {
	answered := make(chan error, 1)
	go func() { answered <- request().Error() }()
	select {
	case err := <-answered:
		return err
	case <-n.withdrawal.whenActive():
		return raft.ErrLeadershipLost
	case <-n.ended:
		return raft.ErrRaftShutdown
	case <-ctx.Done():
		return ctx.Err()
	}
}

// receiveLoop passes the requests of other managers to Raft's main goroutine. Heartbeats arrive at receiveHeartbeat instead.
func (n *Node) receiveLoop() {
	for {
		select {
		case rpc := <-n.transport.Consumer():
			if !n.passToRaft(rpc) {
				go refuse(rpc)
			}
		case <-n.ended:
			return
		}
	}
}

func (n *Node) passToRaft(rpc raft.RPC) bool {
	if n.withdrawal.active() {
		return false
	}
	select {
	case n.received <- rpc:
		return true
	case <-n.withdrawal.whenActive():
		return false
	case <-n.ended:
		return true // The transport is being closed, which ends the request.
	}
}

// refuse answers a request, which would otherwise hold a connection and its buffers for as long as the disk hangs.
func refuse(rpc raft.RPC) {
	if rpc.Reader != nil {
		// The transport would take an unread snapshot for the next request.
		_, _ = io.Copy(io.Discard, rpc.Reader)
	}
	rpc.Respond(nil, errUnfit)
}

// Consumer implements raft.Transport.
func (t quietTransport) Consumer() <-chan raft.RPC { return t.node.received }

// RequestPreVote implements raft.WithPreVote.
func (t quietTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if t.node.withdrawal.active() || t.node.abstains() {
		return errUnfit
	}
	sent := time.Now()
	err := t.NetworkTransport.RequestPreVote(id, target, req, resp)
	t.node.preVotes.record(string(id), sent, err == nil)
	return err
}

// RequestVote implements raft.Transport.
func (t quietTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if t.node.withdrawal.active() {
		return errUnfit
	}
	return t.NetworkTransport.RequestVote(id, target, req, resp)
}

// InstallSnapshot implements raft.Transport.
func (t quietTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if t.node.withdrawal.active() {
		return errUnfit
	}
	return t.NetworkTransport.InstallSnapshot(id, target, req, resp, data)
}

// withdrawablePipeline sends nothing during a withdrawal.
type withdrawablePipeline struct {
	raft.AppendPipeline
	withdrawal *withdrawal
}

// AppendEntries implements raft.AppendPipeline.
func (p withdrawablePipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if p.withdrawal.active() {
		return nil, errUnfit
	}
	return p.AppendPipeline.AppendEntries(req, resp)
}
