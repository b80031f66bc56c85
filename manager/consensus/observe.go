package consensus

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Observer tells when the leader changes.
type Observer struct {
	node *Node
	raft *raft.Observer
	in   chan raft.Observation
	done chan struct{}
	wg   sync.WaitGroup
	fire func()

	leader string // as told; run's alone
}

// Observe calls changed, which must not block, whenever the leader this manager knows of may be another one. Close it before the Node.
func (n *Node) Observe(changed func()) *Observer {
	// Not blocking raft: a notice that is dropped while 64 wait is followed by others, and every one makes the reader look anew.
	o := &Observer{node: n, in: make(chan raft.Observation, 64), done: make(chan struct{}), fire: changed}
	o.raft = raft.NewObserver(o.in, false, concernsLeadership)
	n.raft.RegisterObserver(o.raft)
	o.wg.Go(o.run)
	return o
}

func concernsLeadership(ob *raft.Observation) bool {
	switch ob.Data.(type) {
	case raft.RaftState, raft.LeaderObservation:
		return true
	}
	return false
}

func (o *Observer) run() {
	for {
		select {
		case <-o.done:
			return
		case <-o.in:
		case <-o.node.withdrawal.changed:
		}
		o.fire()
		o.tell(o.node.LeaderID())
	}
}

// tell logs each change of the leader once.
func (o *Observer) tell(leader string) {
	if leader == o.leader {
		return
	}
	if o.leader = leader; leader == "" {
		o.node.log.Warn("no leader is known")
	} else {
		o.node.log.Info("a manager leads", "manager", leader, "self", leader == o.node.cfg.NodeID)
	}
}

// Close ends the notices.
func (o *Observer) Close() {
	o.node.raft.DeregisterObserver(o.raft)
	close(o.done)
	o.wg.Wait()
}
