package crypt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"skein/runtime/aligned"
)

const (
	idleEvery = 30 * time.Second
	// overlapFor is how long a successor is published before it is used, for peers that cannot say that they know it.
	overlapFor = 30 * time.Second
	// overlapMax ends the wait for silent peers that do not learn of it. One without a daemon may still carry packets.
	overlapMax = time.Hour
	// clockSlack is how far the clock may go back behind a key's birth before the key is replaced.
	clockSlack = time.Minute
)

// Run follows the paths, begins missing sessions anew and makes new keys, until ctx is done.
func (t *Tunnel) Run(ctx context.Context) {
	for {
		next, err := t.settle(time.Now())
		if err != nil && ctx.Err() == nil {
			t.log.Error("WireGuard", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(next):
		case <-t.wake:
		}
	}
}

// settle does so once, and returns when to do it again.
func (t *Tunnel) settle(now time.Time) (next time.Duration, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next, d := min(aligned.Next(idleEvery), t.opts.RotateEvery/4), t.dev.Load()
	if d == nil {
		return next, nil
	}
	// Nodes that booted together would have to wait for each other.
	life := t.opts.RotateEvery - t.opts.RotateEvery/1024*time.Duration(t.keys[0].public[0])
	if t.retired != nil && now.Sub(t.retiredAt) >= t.opts.Overlap/2 {
		t.retired = nil
		t.opts.KeysChanged()
	}
	// A key from the future shows that the clock has gone back. Peers then take its handshakes for replays, but not those of a new key.
	age := now.Sub(t.keys[0].Created)
	isDue := age >= life || age < -clockSlack
	if len(t.keys) == 1 && t.retired == nil && isDue {
		err = t.addKey(now)
	}
	err = errors.Join(err, t.sync(d, now))
	if len(t.keys) > 1 {
		if t.published.IsZero() && slices.ContainsFunc(t.cfg.Published, func(k Key) bool { return k.Public == t.keys[1].public }) {
			t.published = now
		}
		next = min(next, t.opts.Overlap/4)
	}
	if t.successorKnown(now) {
		t.opts.Changed()
	}
	for _, p := range t.peers {
		if p.pending() {
			next = min(next, max(p.due.Sub(now), settleEvery/4), missingAfter/2)
		} else if newest := p.Keys[len(p.Keys)-1]; p.active != newest && (!p.probes() || p.signer().theirs == newest) { // its handshake may come
			next = min(next, firstRetry)
		}
	}
	return next, err
}

func (t *Tunnel) addKey(now time.Time) error {
	k, err := newKey(1-t.keys[0].Slot, now)
	if err != nil {
		return err
	}
	return t.setKeys([]ownKey{t.keys[0], k})
}

// successorKnown reports whether this node has a second key, and its peers would take it.
func (t *Tunnel) successorKnown(now time.Time) bool {
	if len(t.keys) < Slots || t.published.IsZero() {
		return false
	}

	wait := t.opts.Overlap
	for _, p := range t.peers {
		// A peer that answers and lacks the successor has no leader to tell it. The change would cut it off.
		lacksSuccessor := p.probes() && p.signer().own != t.keys[1].public
		if lacksSuccessor && p.status.Works {
			return false
		}

		// Two nodes that change at one moment greet each other's old key, so the one with the lower index goes first.
		first := p.Index < t.cfg.Self && p.status.Works && p.active != p.Keys[len(p.Keys)-1]
		if first || lacksSuccessor {
			wait = overlapMax
		}
	}
	return now.Sub(t.published) >= wait
}

// Advance replaces this node's key if its successor is due, and returns by node, this one included, the slot whose address must be used.
// The caller's packets are lost from then until it does so, which is why Run leaves the step to it.
func (t *Tunnel) Advance(now time.Time) (slots map[uint32]uint8, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if d := t.dev.Load(); d != nil && t.successorKnown(now) {
		old := t.publicOf(t.keys[0])
		if saveErr := t.setKeys(t.keys[1:]); saveErr != nil { // The present key still works, so the networks have no error.
			t.log.Warn("the node keeps its WireGuard key for now", "err", saveErr)
		} else {
			t.retired, t.retiredAt = []Key{old}, now
			for _, p := range t.peers {
				p.session = session{after: now, since: now, due: now}
			}
			t.log.Info("replaced the node's WireGuard key")
			err = d.SetKey(t.keys[0].Private)
			t.poke()
		}
	}
	slots = map[uint32]uint8{t.cfg.Self: t.keys[0].Slot}
	for index, p := range t.peers {
		slots[index] = p.active.Slot
	}
	if err != nil {
		err = fmt.Errorf("replace the node's key: %w", err)
	}
	return slots, err
}
