// Package consent decides whether a node follows a cluster that was restored or forced from its own. A node cannot tell a drill from a
// rescue by asking the newcomer, so it goes by its own cluster: one that has had a leader since the recovery lives, and only an admin ends it.
//
// It is plain data without a clock, a lock or I/O. Who uses it: package agent.
package consent

import (
	"math"
	"slices"
	"time"

	"skein/manager/api/recoverypb"
)

const (
	// claimLife is how long a claim counts. A recovered manager repeats it each minute.
	claimLife = 3 * time.Minute
	// AgreedAfter lets the answer reach the admin before the managers that carry it are gone.
	AgreedAfter = 3 * time.Second
	// agreedFor ends the attempts to reach a recovered cluster that does not answer: the node stays with its own then.
	agreedFor = time.Minute
)

// Node is how a node stands in its own cluster.
type Node struct {
	Generation uint64
	Led        bool
	Leaderless time.Duration // for which it has been running without a leader
	Managers   []string      // their addresses
}

// Gate remembers the newest claim to a node.
type Gate struct {
	// Refused is the newest generation that claimed the node while its own cluster lived. It must outlive the daemon.
	Refused uint64

	claim                 *recoverypb.Claim
	heard, called, agreed time.Time
}

// Hear notes a claim. called says that the claimant has found no living cluster, and wants the node now.
func (g *Gate) Hear(c *recoverypb.Claim, called bool, now time.Time) {
	switch {
	case c.Generation == g.claim.GetGeneration():
		if called {
			c.TakeOver = g.claim.GetTakeOver() // a call does not say it
		}
	case c.Generation < g.claim.GetGeneration() && now.Sub(g.heard) < claimLife && !c.TakeOver:
		return
	default:
		g.called, g.agreed = time.Time{}, time.Time{}
	}
	g.claim, g.heard = c, now
	if called {
		g.called = now
	}
}

// Agree notes that an admin of the node's own cluster has agreed to a claim.
func (g *Gate) Agree(c *recoverypb.Claim, now time.Time) {
	g.claim, g.heard, g.agreed = c, now, now.Add(AgreedAfter)
}

// Agreed reports whether the node is to leave its leader for the claimant.
func (g *Gate) Agreed(own uint64, now time.Time) bool {
	return g.Claim(own, now) != nil && !now.Before(g.agreed) && now.Sub(g.agreed) < agreedFor
}

// Claim is the one that is being made to a node of the generation; nil: none.
func (g *Gate) Claim(own uint64, now time.Time) *recoverypb.Claim {
	if g.claim.GetGeneration() <= own || now.Sub(g.heard) >= claimLife {
		return nil
	}
	return g.claim
}

// Lives notes a word of the node's own leader, and reports whether that changed Refused.
func (g *Gate) Lives(own uint64, now time.Time) bool {
	c := g.Claim(own, now)
	if c.GetGeneration() <= g.Refused {
		return false
	}
	g.Refused = c.Generation
	return true
}

// Consent says whom the node would follow now.
func (g *Gate) Consent(n Node, now time.Time) recoverypb.Consent {
	none := recoverypb.Consent{Own: n.Generation}
	c := g.Claim(n.Generation, now)
	if c == nil {
		if n.Led || n.Leaderless < recoverypb.FollowAfter {
			return none
		}
		// A node that joined after the recovered state is never called, but may know the manager's address.
		return recoverypb.Consent{Own: n.Generation, Above: g.Refused, UpTo: math.MaxUint64}
	}
	due := !n.Led && !g.refuses(c) && now.Sub(g.called) < claimLife && n.Leaderless >= wait(c, n)
	if due || g.Agreed(n.Generation, now) {
		return recoverypb.Consent{Own: n.Generation, Above: c.Generation - 1, UpTo: c.Generation}
	}
	return none
}

// Answer is what the node says to a claim that it has just heard.
func (g *Gate) Answer(c *recoverypb.Claim, n Node) recoverypb.Answer_State {
	switch {
	case c.Generation == n.Generation:
		return recoverypb.Answer_FOLLOWS
	case c.Generation <= g.Refused && n.Led:
		return recoverypb.Answer_HAS_LEADER
	case g.refuses(c):
		return recoverypb.Answer_REFUSES
	}
	return recoverypb.Answer_WAITS // also with a session: its leader may have died a moment ago
}

func (g *Gate) refuses(c *recoverypb.Claim) bool { return c.Generation <= g.Refused && !c.TakeOver }

func wait(c *recoverypb.Claim, n Node) time.Duration {
	switch known := slices.Contains(n.Managers, c.Manager); {
	case known && len(n.Managers) == 1: // no other manager could come back
		return 0
	case known || c.TakeOver:
		return recoverypb.FollowSoon
	}
	return recoverypb.FollowAfter
}
