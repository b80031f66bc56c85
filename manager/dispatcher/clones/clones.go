// Package clones keeps a copy of a machine from taking the place of the original. Both have one certificate, so the leader goes by what it
// sees: a session that goes on speaking stays, and one from another machine is refused.
//
// It knows neither the store nor what sessions say. Who uses it: package manager, in front of the dispatcher.
package clones

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"skein/runtime/errkind"
)

const (
	// silent is the time of two heartbeats. A node that has got another address leaves a session behind that says no more.
	silent = 2 * time.Second
	// inFlight is how late the last words of such a session may arrive.
	inFlight = time.Second
	// remembered is how long a known clone is refused without the original, which may be restarting, and named after its last attempt.
	remembered = time.Minute
)

// Machine tells apart the machines that use one identity.
type Machine struct {
	Host       string // that its connection comes from
	Advertised string // host:port; empty: its version does not say
}

func (m Machine) String() string { return cmp.Or(m.Advertised, m.Host) }

// same is true across an upgrade, too.
func (m Machine) same(o Machine) bool {
	return m.Host == o.Host && (m.Advertised == o.Advertised || m.Advertised == "" || o.Advertised == "")
}

// Clone is a second machine with the identity of a node.
type Clone struct {
	NodeID         string
	Original, Copy string // their addresses
}

// Guard has the sessions of a leader. Begin comes before Admit.
type Guard struct {
	mu    sync.Mutex
	began time.Time // of the term
	nodes map[string]*holder
}

// holder is the machine that had the newest session of a node.
type holder struct {
	Machine
	open  int // sessions
	heard time.Time
	// The other machine that wants a session: since when, when last, and whether both were seen to live.
	other       Machine
	since, last time.Time
	cloned      bool
}

// Begin forgets the former term.
func (g *Guard) Begin() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.began, g.nodes = time.Now(), map[string]*holder{}
}

// Session is one that was admitted.
type Session struct {
	g *Guard
	h *holder
}

// Admit refuses a session while another machine has the node's. recorded is where the node is known to be. own says that the node is the
// leader's, which lives however seldom it speaks.
func (g *Guard) Admit(nodeID string, m Machine, recorded string, own bool) (Session, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now, h := time.Now(), g.nodes[nodeID]
	if own {
		if h == nil {
			h = &holder{Machine: Machine{Advertised: recorded}, open: 1}
			g.nodes[nodeID] = h
		}
		m.Host, h.heard = "", now
	}
	switch {
	case h == nil && m.Advertised != "" && m.Advertised != recorded && recorded != "" && now.Sub(g.began) < silent:
		return Session{}, errOther(nodeID, recorded) // after an election the original must get here first
	case h != nil && h.same(m):
	case h != nil && h.resists(m, now):
		if !h.cloned {
			return Session{}, errOther(nodeID, h.String())
		}
		return Session{}, errkind.Exists("this machine is a clone of node %s, which runs at %s: see \"A cloned machine\" in docs/operate/recovery.md", nodeID, h.Machine)
	default:
		h = &holder{Machine: m}
	}
	g.nodes[nodeID] = h
	h.open++
	h.heard = now
	return Session{g, h}, nil
}

func errOther(nodeID, addr string) error {
	return errkind.Unavailable("node %s was at %s a moment ago; try again", nodeID, addr)
}

// resists notes the attempt of another machine, and reports whether it must be refused.
func (h *holder) resists(m Machine, now time.Time) bool {
	if now.Sub(h.last) >= remembered {
		h.since, h.cloned = now, false
	}
	h.other, h.last = m, now
	h.cloned = h.cloned || h.open > 0 && h.heard.Sub(h.since) >= inFlight
	if h.cloned {
		return now.Sub(h.heard) < remembered
	}
	return h.open > 0 && now.Sub(h.heard) < silent
}

// Heard notes a message of the session.
func (s Session) Heard() {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	s.h.heard = time.Now()
}

// End notes the end of the session.
func (s Session) End() {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	s.h.open--
}

// Elsewhere reports whether the node has a session that advertises another address.
func (g *Guard) Elsewhere(nodeID, addr string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	h := g.nodes[nodeID]
	return h != nil && (h.open > 0 || h.cloned) && h.Advertised != "" && h.Advertised != addr
}

// List returns the clones that still try to get a session.
func (g *Guard) List() (list []Clone) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, h := range g.nodes {
		if h.cloned && time.Since(h.last) < remembered {
			list = append(list, Clone{NodeID: id, Original: h.String(), Copy: h.other.String()})
		}
	}
	slices.SortFunc(list, func(a, b Clone) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return list
}
