package consensus

import (
	"sync"
	"time"
)

// contacts knows when each manager last answered this one. Every heartbeat renews that, so no late or missed event has a lasting effect.
type contacts struct {
	mu        sync.Mutex
	termBegan time.Time
	byManager map[string]contact
}

type contact struct {
	answered time.Time
	failed   bool // a request that was sent after that answer got none
}

// beginTerm counts all managers as just heard. Followers do not talk to each other, so a new leader knows nothing yet.
func (c *contacts) beginTerm() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.termBegan = time.Now()
	clear(c.byManager)
}

func (c *contacts) lastLocked(id string) contact {
	if last, ok := c.byManager[id]; ok {
		return last
	}
	return contact{answered: c.termBegan}
}

// record notes the outcome of a request, and reports whether the manager was lost or found by it.
func (c *contacts) record(id string, sent time.Time, answered bool) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.lastLocked(id)
	after := before
	if answered {
		after = contact{answered: time.Now()}
	} else if !sent.Before(before.answered) {
		after.failed = true
	}
	c.byManager[id] = after
	return after.failed != before.failed
}

func (c *contacts) recent(id string, maxAge time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.lastLocked(id)
	return !last.failed && time.Since(last.answered) <= maxAge
}

func (n *Node) recordContact(id string, sent time.Time, err error) {
	switch changed := n.contacts.record(id, sent, err == nil); {
	case changed && err != nil:
		n.log.Warn("a manager does not answer: it is down, or cut off", "manager", id, "err", err)
	case changed:
		n.log.Info("a manager answers again", "manager", id)
	}
}

// QuorumAnswers reports whether a manager without a leader reaches more than half of the voters, itself included. It sends nothing:
// such a manager asks all others for their vote at least once in two election timeouts, and a refusal is an answer too.
func (n *Node) QuorumAnswers(peers []Peer) bool {
	maxAge := 3 * n.raft.ReloadableConfig().ElectionTimeout
	var voters, answering int
	for _, peer := range peers {
		if !peer.Voter {
			continue
		}
		voters++
		if peer.ID == n.cfg.NodeID || n.preVotes.recent(peer.ID, maxAge) {
			answering++
		}
	}
	return answering > voters/2
}

// Reachable reports whether another manager has answered lately, and has failed no request since. Only a leader can tell: any other
// manager says true.
func (n *Node) Reachable(id string) bool {
	return !n.IsLeader() || n.contacts.recent(id, n.cfg.Timing.RPC)
}
