package overlay

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"skein/overlay/crypt"
	"skein/overlay/probe"
	"skein/runtime/backoff"
)

// ways says for each peer whether VXLAN packets go to it in plain or through the tunnel. Where both are allowed, this node changes to the
// wanted way only when a probe has passed it, so a switch loses nothing and needs no common moment.
type ways struct {
	cfg *Config

	slots  map[uint32]uint8 // see crypt.Tunnel.Advance
	plain  map[uint32]bool
	proven map[trial]bool
	// version grows when a forwarding entry must change.
	version uint64
}

// trial is the way that is wanted to a peer which may be reached by either.
type trial struct {
	peer  Node
	plain bool
}

// exempt reports whether the owner lets this node and a peer talk in plain.
func (c *Config) exempt(p Node) bool {
	return p.Site == c.Self.Site && slices.Contains(c.PlainSites, p.Site)
}

func (w *ways) trialOf(p Node) (t trial, open bool) {
	stage := w.cfg.Encryption
	return trial{p, stage == EncryptionStopping || w.cfg.exempt(p)}, stage != EncryptionOff && (stage != EncryptionOn || w.cfg.exempt(p))
}

// update follows the config. A peer that is new, also to a new daemon, begins in the tunnel.
func (w *ways) update(slots map[uint32]uint8) {
	plain, proven := map[uint32]bool{}, map[trial]bool{}
	for _, p := range w.cfg.Peers {
		switch t, open := w.trialOf(p); {
		case !open:
			plain[p.Index] = w.cfg.Encryption == EncryptionOff
		case w.proven[t]:
			plain[p.Index], proven[t] = t.plain, true
		default:
			plain[p.Index] = w.plain[p.Index]
		}
	}
	if !maps.Equal(plain, w.plain) || !maps.Equal(slots, w.slots) {
		w.version++
	}
	w.slots, w.plain, w.proven = slots, plain, proven
}

// to is where VXLAN packets for a peer go. Encrypted networks use IPv4 inside the tunnel whatever the underlay has, as older versions expect.
func (w *ways) to(p Node, encryptedNetwork bool) netip.Addr {
	if w.plain[p.Index] && !encryptedNetwork {
		return p.Underlay
	}
	return w.inner(p, p.Underlay.Is6() && !encryptedNetwork)
}

func (w *ways) inner(p Node, v6 bool) netip.Addr {
	return crypt.NodeAddr(w.slots[p.Index], p.Index, v6)
}

// unproven lists the trials that no probe has passed.
func (w *ways) unproven() (list []trial) {
	for _, p := range w.cfg.Peers {
		if t, open := w.trialOf(p); open && !w.proven[t] {
			list = append(list, t)
		}
	}
	return list
}

// unswitched are the peers that keep this node from ending a switch. An exempted pair that stays in the tunnel does not.
func (w *ways) unswitched() (list []uint32) {
	for _, t := range w.unproven() {
		if !t.plain || w.cfg.Encryption == EncryptionStopping {
			list = append(list, t.peer.Index)
		}
	}
	return list
}

// proveWays probes the wanted ways until ctx is done.
func (d *Driver) proveWays(ctx context.Context) {
	pauses := backoff.Doubling{First: 200 * time.Millisecond, Max: 5 * time.Second}
	for {
		var again <-chan time.Time
		left, err := d.tryWays(ctx)
		if err != nil && ctx.Err() == nil {
			d.log.Warn("cannot try the ways to other nodes", "err", err)
		}
		if left {
			again = time.After(pauses.Next())
		} else {
			pauses.Reset()
		}
		select {
		case <-ctx.Done():
			return
		case <-again:
		case <-d.waysWake:
		}
	}
}

// tryWays probes once, and reports whether there was anything to probe.
func (d *Driver) tryWays(ctx context.Context) (bool, error) {
	w := d.underlay.ways
	d.mu.Lock()
	trials, tunnels := w.unproven(), d.tunnels()
	var targets []probe.Target
	for _, t := range trials {
		targets = append(targets, probe.Target{Node: t.peer.Index, Addr: t.peer.Underlay}, probe.Target{Node: t.peer.Index, Addr: w.inner(t.peer, t.peer.Underlay.Is6())})
	}
	d.mu.Unlock()
	if len(trials) == 0 {
		return false, nil
	}
	samples, err := d.paths.Sample(ctx, tunnels, targets, 3)
	if err != nil {
		return true, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	changed := false
	for i, t := range trials {
		plain, tunnel := samples[2*i].Answered > 0, samples[2*i+1].Answered > 0
		switch {
		case t.plain && plain, !t.plain && tunnel:
			w.proven[t], changed = true, true
		case !plain && w.plain[t.peer.Index] && d.encryption.tunnel.Path(t.peer.Index).Works: // else the peer's probes would get no answers
			w.plain[t.peer.Index], changed = false, true
			w.version++
		}
	}
	if changed && d.have {
		d.apply(ctx, settingsChanged)
	}
	return true, nil
}

// followTunnel applies what the tunnel has found until ctx is done.
func (d *Driver) followTunnel(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.encryption.changed:
		}
		d.mu.Lock()
		if d.have {
			d.apply(ctx, settingsChanged)
		}
		d.mu.Unlock()
		poke(d.pathsWake)
	}
}

// poke wakes the reader of a channel with room for one.
func poke(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
