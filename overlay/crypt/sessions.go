package crypt

import (
	"math/rand/v2"
	"time"

	"skein/overlay/reach"
	"skein/overlay/wg"
	"skein/runtime/backoff"
)

const (
	settleEvery  = 250 * time.Millisecond
	firstRetry   = time.Second
	maxTries     = 8               // later WireGuard tries by itself whenever there is something to send
	missingAfter = 2 * time.Second // that a session may take to begin before somebody hears of it
)

// session is the attempt to have one with a peer. If two nodes begin at once both fail, and WireGuard waits five seconds after any failure.
// So the node with the lower index begins, and attempts are repeated from here.
type session struct {
	up    bool
	after time.Time // handshakes until then were with this node's former key
	since time.Time
	due   time.Time // of the next attempt
	tries int
}

func (s *session) pending() bool { return !s.up && s.tries < maxTries }

// follow returns what the device must be told for a peer: its path, and the greeting that begins a session.
func (t *Tunnel) follow(d *device, p *peer, have wg.State, now time.Time) (changes []wg.Change, _ error) {
	was := p.status
	p.status = d.paths.Status(p.Index)
	moved := was.Path != p.status.Path && was.Path != reach.Path{}
	if moved && p.status.Works {
		t.log.Info("new path to a node", "node", p.Name, "address", p.status.Path.Addr, "relayed", p.status.Path.Relay != 0)
	}
	newest := p.Keys[len(p.Keys)-1]
	if p.successorTakesOver(have) {
		p.active, p.session = newest, session{after: p.after, since: now}
		if t.cfg.Self > p.Index {
			p.due = now.Add(settleEvery)
		}
		t.opts.Changed()
	}
	if p.status.Works != was.Works || moved {
		t.opts.Changed()
	}
	is := have.Peers[p.active.Public]
	up := is.Handshake.After(p.after)
	if !up && (p.up || moved || p.status.Works && !was.Works) && p.tries > 0 { // the earlier attempts say nothing of this path
		p.tries, p.due = 1, now.Add(settleEvery)
		if t.cfg.Self > p.Index {
			p.due = now.Add(firstRetry)
		}
	}
	p.up = up
	at, err := d.paths.Endpoint(p.Index, p.status.Path)
	if err != nil {
		return nil, err
	}
	switch {
	case p.pending() && !p.due.After(now):
		if p.tries > 0 {
			changes = append(changes, wg.Change{Key: p.active.Public, Remove: true})
		}
		changes = append(changes, wg.Change{Key: p.active.Public, Endpoint: at, Allowed: p.allowed(p.active), Greet: true})
		p.due = now.Add(backoff.Doubling{First: firstRetry, Max: 16 * firstRetry}.At(p.tries) + rand.N(settleEvery))
		p.tries++
	case is.Endpoint != at && (moved || p.status.Works || !is.Endpoint.IsValid()):
		changes = append(changes, wg.Change{Key: p.active.Public, Endpoint: at, Greet: up && moved}) // which moves the peer's end too
	}
	return changes, nil
}

// successorTakesOver reports whether this node should send to the peer's newest key from now on. The peer begins that session. If this
// node switched any earlier, both would begin one, and WireGuard can then leave them with keys that do not match.
func (p *peer) successorTakesOver(have wg.State) bool {
	newest := p.Keys[len(p.Keys)-1]
	if p.active == newest {
		return false
	}
	if !have.Peers[newest.Public].Handshake.IsZero() {
		return true
	}
	// If both have changed their keys at once, each greets the other's old one, and no handshake will come. Only the device can say
	// whether this node's greeting was answered: p.up is as old as the last look at it.
	answered := have.Peers[p.active.Public].Handshake.After(p.after)
	return !answered && p.signer().theirs == newest
}

// Missing are the nodes that there is no session with, and those that do not answer any more.
func (t *Tunnel) Missing() (out []uint32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.cfg.Nodes {
		p := t.peers[n.Index]
		if p == nil || time.Since(p.since) > missingAfter && (!p.up || p.probes() && !p.status.Works) {
			out = append(out, n.Index)
		}
	}
	return out
}

// probes reports whether the peer has ever sent a probe, which older versions do not.
func (p *peer) probes() bool { return p.status.Secret != reach.Secret{} }
