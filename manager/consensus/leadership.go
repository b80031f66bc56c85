package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"skein/runtime/errkind"
)

// leadership turns raft's notices into an ordered stream for one reader and knows when reads may be served.
type leadership struct {
	mu    sync.Mutex
	ready chan struct{} // closed when this term's barrier is applied; nil when not leading
	moved chan struct{} // closed and replaced when ready is
	out   chan bool
	queue []bool // not yet delivered: at most a loss and a gain
	wake  chan struct{}
}

func newLeadership() *leadership {
	return &leadership{moved: make(chan struct{}), out: make(chan bool), wake: make(chan struct{}, 1)}
}

// LeaderCh tells true when this node leads and has applied everything committed before its term, and false when it lost that. Each
// loss is delivered before the next gain, however slow the reader is. For one reader.
func (n *Node) LeaderCh() <-chan bool { return n.leaders.out }

// push queues a transition. Two opposite ones that nobody saw cancel out, but a loss the reader has to see stays.
func (l *leadership) push(leads bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.queue); n > 0 && l.queue[n-1] == leads {
		return
	}
	l.queue = append(l.queue, leads)
	if n := len(l.queue); n > 2 || (n == 2 && l.queue[0]) {
		l.queue = l.queue[:n-2]
	}
	nudge(l.wake)
}

func (l *leadership) first() (bool, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) == 0 {
		return false, false
	}
	return l.queue[0], true
}

// deliver runs until closed.
func (l *leadership) deliver(closed <-chan struct{}) {
	for {
		v, ok := l.first()
		if !ok {
			select {
			case <-l.wake:
				continue
			case <-closed:
				return
			}
		}
		select {
		case l.out <- v:
			l.mu.Lock()
			if len(l.queue) > 0 && l.queue[0] == v {
				l.queue = l.queue[1:]
			} else { // cancelled out while it was being delivered
				l.queue = append(l.queue, !v)
			}
			l.mu.Unlock()
		case <-l.wake: // the queue changed
		case <-closed:
			return
		}
	}
}

func (l *leadership) setReady(ch chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ready = ch
	close(l.moved)
	l.moved = make(chan struct{})
}

func (l *leadership) current() (ready, moved chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ready, l.moved
}

// leaderLoop follows raft's notices. In a new term it runs a barrier before anybody is told.
func (n *Node) leaderLoop() {
	n.wg.Go(func() { n.leaders.deliver(n.closed) })
	defer n.logs.rest.lead(false)
	defer n.logs.idleBeats.noteActivity()
	told := false
	for {
		var withdrawn <-chan struct{}
		if told {
			withdrawn = n.withdrawal.whenActive()
		}
		leads := false
		select {
		case <-n.closed:
			return
		case leads = <-n.notify:
		case <-withdrawn: // Raft's own notice comes only when the disk is back.
		}
		n.logs.rest.lead(leads)
		n.logs.idleBeats.noteActivity()
		if told {
			n.leaders.push(false)
			told = false
		}
		if !leads {
			n.leaders.setReady(nil)
			continue
		}
		n.contacts.beginTerm()
		ready := make(chan struct{})
		n.leaders.setReady(ready)
		if err := n.termBarrier(); err != nil {
			n.log.Info("leadership was lost before it began", "err", err)
			n.leaders.setReady(nil)
			continue
		}
		close(ready)
		n.leaders.push(true)
		told = true
	}
}

var errTransferStuck = errors.New("this manager leads but cannot write, because an earlier transfer of the leadership never ended: a restart of the daemon clears that")

// termBarrier waits until the store shows everything of earlier terms.
//
// Raft refuses the barrier during a transfer of the leadership, and one of an earlier term can hang for ever (hashicorp/raft#696).
// This leader could then neither write nor hand over, while its heartbeats prevent an election. So the process ends.
func (n *Node) termBarrier() error {
	// A sound transfer waits for two election timeouts, a connection and a request at most. The third round trip is a margin.
	longestTransfer := 2*n.raft.ReloadableConfig().ElectionTimeout + 3*n.cfg.Timing.RPC
	pause := n.cfg.Timing.Heartbeat / 4
	// Adding up the pauses leaves out any time in which the process did not run.
	for waited := time.Duration(0); ; waited += pause {
		err := n.askRaft(context.Background(), func() raft.Future { return n.raft.Barrier(0) })
		if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			return err
		}
		if waited > longestTransfer {
			n.die(ExitStuck, errTransferStuck)
			return err
		}
		select { // raft has no event for the end of a hand-over that failed
		case <-time.After(pause):
		case <-n.closed:
			return err
		}
	}
}

// Linearizable returns when the store shows every write acknowledged before the call: it proves the leadership with a majority and
// waits until what was committed is applied. Leader only.
//
// Raft counts every answer to a heartbeat as proof, also one to a heartbeat sent long ago. Answers are old only if this process stood still
// (else it has stepped down, as its lease is shorter than an election); then an entry of the log is the proof, which nothing old can be.
func (n *Node) Linearizable(ctx context.Context) error {
	const doing = "read"
	if err := n.awaitTerm(ctx, doing); err != nil {
		return err
	}
	commit := n.raft.CommitIndex()
	if !n.stalled() {
		n.logs.idleBeats.beginRead()
		err := n.askRaft(ctx, n.raft.VerifyLeader)
		n.logs.idleBeats.endRead()
		if err != nil {
			return n.mapError(doing, err)
		}
	}
	if n.stalled() {
		barrier := func() raft.Future { return n.raft.Barrier(timeLeft(ctx)) }
		return n.mapError(doing, n.askRaft(ctx, barrier))
	}
	return n.progress.wait(ctx, commit)
}

// awaitTerm waits until the barrier of a term just begun is applied.
func (n *Node) awaitTerm(ctx context.Context, doing string) error {
	for {
		ready, moved := n.leaders.current()
		if ready == nil && !n.IsLeader() {
			return n.notLeader(doing)
		}
		select {
		case <-ready: // nil blocks
			return nil
		case <-moved:
		case <-ctx.Done():
			return fmt.Errorf("%s: the new leader is not ready: %w", doing, ctx.Err())
		case <-n.closed:
			return errkind.Unavailable("%s: this manager is stopping", doing)
		}
	}
}
