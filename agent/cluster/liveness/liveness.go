// Package liveness tells quickly that a node seems dead.
//
// All nodes of a cluster watch each other with memberlist (SWIM): packets over UDP, encrypted with the cluster's gossip key, streams over
// the node-to-node listener with mutual TLS. Its one output is a hint, OnDead(nodeID): a manager probes that node then and decides by the
// probe and the lease, because hints may be wrong, late or missing. It must not change any table, and carries no state of the
// cluster. Used by cmd/daemon; a cluster works without it, only slower to notice a death.
package liveness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"skein/runtime/aligned"
	"skein/runtime/backoff"
)

const (
	// A wrong suspicion costs a manager one ping, a late one costs users time: so faster than memberlist's LAN defaults.
	probeInterval   = 500 * time.Millisecond
	probeTimeout    = 250 * time.Millisecond
	suspicionMult   = 2                 // suspected → dead after about one second
	gossipInterval  = probeInterval / 2 // each round wakes the process, also with nothing to say; every other one shares that with a probe
	awarenessMax    = 4
	reclaimAfter    = time.Second      // a node that comes back with another address is believed
	rejoinEvery     = 10 * time.Second // managers that are not members are asked: heals partitions
	rejoinFirst     = time.Second      // while this node is alone
	maxJoinPerRound = 5

	// With more than fewMembers a suspicion lasts so long that the lease is as quick. And a wrong one goes to all members, which makes busy
	// ones miss more probes, until they do nothing else. So there all times are calmPace times as long.
	fewMembers = 32
	calmPace   = 4
)

// Config of a Liveness.
type Config struct {
	NodeID string
	// Advertise is the address at which others reach Packets and Streams.
	Advertise netip.AddrPort
	// Packets is a UDP socket, Streams the gossip part of the node-to-node listener. Run closes both.
	Packets net.PacketConn
	Streams net.Listener
	// Dial opens a stream to another node's listener. The id is empty if it is not known.
	Dial func(ctx context.Context, nodeID, addr string) (net.Conn, error)
	// Inside, where set, may name another address for the packets to a node.
	Inside func(nodeID string) (netip.AddrPort, bool)
	// Keys encrypt packets: the cluster's gossip keys, 32 bytes each; the first is used, all are accepted.
	Keys [][]byte
	// Peers returns addresses to join: the managers'.
	Peers func() []string
	// OnDead is told of a node that seems dead. It must not block.
	OnDead func(nodeID string)
	Log    *slog.Logger
}

func (c *Config) validate() error {
	switch {
	case c.NodeID == "" || !c.Advertise.IsValid():
		return errors.New("liveness: node id and advertised address are needed")
	case len(c.Keys) == 0:
		return errors.New("liveness: no gossip key")
	case c.Packets == nil || c.Streams == nil || c.Dial == nil || c.Peers == nil || c.OnDead == nil:
		return errors.New("liveness: Packets, Streams, Dial, Peers and OnDead are needed")
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return nil
}

// Liveness is this node's part in the watching.
type Liveness struct {
	cfg   Config
	keys  *memberlist.Keyring
	list  atomic.Pointer[memberlist.Memberlist] // nil unless it runs
	peers peers
}

// New checks the configuration. It starts nothing.
func New(cfg Config) (*Liveness, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	for _, k := range cfg.Keys {
		if len(k) != keyBytes {
			return nil, fmt.Errorf("liveness: gossip key has %d bytes, want %d", len(k), keyBytes)
		}
	}
	ring, err := memberlist.NewKeyring(cfg.Keys, cfg.Keys[0])
	if err != nil {
		return nil, fmt.Errorf("liveness: gossip keys: %w", err)
	}
	return &Liveness{cfg: cfg, keys: ring, peers: peers{addrs: map[string]net.Addr{}}}, nil
}

// Watches reports whether a node is a living member, whose death OnDead would be told of.
func (l *Liveness) Watches(nodeID string) bool {
	l.peers.mu.Lock()
	defer l.peers.mu.Unlock()

	_, isMember := l.peers.addrs[nodeID]
	return isMember
}

const keyBytes = 32

// SetKeys replaces the keys; packets on their way under a key that goes are lost, which gossip is made for.
func (l *Liveness) SetKeys(keys [][]byte) error {
	if len(keys) == 0 {
		return errors.New("liveness: no gossip key")
	}
	for _, k := range keys {
		if len(k) != keyBytes {
			return fmt.Errorf("liveness: gossip key has %d bytes, want %d", len(k), keyBytes)
		}
		if err := l.keys.AddKey(k); err != nil {
			return fmt.Errorf("liveness: add gossip key: %w", err)
		}
	}
	if err := l.keys.UseKey(keys[0]); err != nil {
		return fmt.Errorf("liveness: use gossip key: %w", err)
	}
	for _, old := range l.keys.GetKeys() {
		if !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, old) }) {
			if err := l.keys.RemoveKey(old); err != nil {
				return fmt.Errorf("liveness: remove gossip key: %w", err)
			}
		}
	}
	return nil
}

// Run takes part until ctx ends. It does not say goodbye then: the daemon may only be restarting.
func (l *Liveness) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	t := newTransport(ctx, l.cfg)
	defer t.stop()
	defer cancel() // before stop waits
	if err := l.awaitOthers(ctx, t); err != nil {
		return err
	}
	alignTickers(ctx, 1)
	if err := l.watch(ctx, t, 1, fewMembers); err != nil {
		return err
	}
	return l.watch(ctx, t, calmPace, math.MaxInt)
}

// watch runs a memberlist, whose times are fixed, until it has more than so many members. Only then it returns nil.
func (l *Liveness) watch(ctx context.Context, t *transport, pace time.Duration, members int) error {
	former := l.peers.reset(l.cfg.NodeID)
	list, err := memberlist.Create(l.config(t, pace))
	if err != nil {
		return fmt.Errorf("liveness: %w", err)
	}
	l.list.Store(list)
	_, _ = list.Join(former[:min(len(former), maxJoinPerRound)]) // the managers are asked next, and may be away
	l.keepJoined(ctx, list, members)
	alignTickers(ctx, calmPace) // This list goes on answering probes until its successor can start.
	l.list.Store(nil)
	if err := list.Shutdown(); err != nil {
		return fmt.Errorf("liveness: shut down: %w", err)
	}
	return ctx.Err()
}

// alignTickers waits for the moment at which to create a memberlist, so that its tickers share their wake-ups with the daemon's others.
// Nodes then probe at the same time, but each probes a random peer, so no node gets a burst.
func alignTickers(ctx context.Context, pace time.Duration) {
	select {
	case <-aligned.After(pace * probeInterval):
	case <-ctx.Done():
	}
}

// awaitOthers returns when there is another node to watch. Memberlist wakes a dozen times a second even when it is alone.
func (l *Liveness) awaitOthers(ctx context.Context, t *transport) error {
	for !slices.ContainsFunc(l.cfg.Peers(), func(addr string) bool { return addr != l.cfg.Advertise.String() }) {
		wait := aligned.Next(rejoinEvery) // the only manager: the others join it
		if len(l.cfg.Peers()) == 0 {
			wait = rejoinFirst
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-t.heard:
			return nil
		case <-time.After(wait):
		}
	}
	return nil
}

func (l *Liveness) config(t *transport, pace time.Duration) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name, c.Transport, c.Keyring = l.cfg.NodeID, t, l.keys
	c.AdvertiseAddr, c.AdvertisePort = l.cfg.Advertise.Addr().String(), int(l.cfg.Advertise.Port())
	c.ProbeInterval, c.ProbeTimeout = pace*probeInterval, pace*probeTimeout
	c.SuspicionMult, c.GossipInterval, c.AwarenessMaxMultiplier = suspicionMult, pace*gossipInterval, awarenessMax
	c.DeadNodeReclaimTime = reclaimAfter
	c.EnableCompression = false // it allocates 64 KiB for each probe of some dozen bytes; compressed packets are read all the same
	c.Events = events{l.cfg, &l.peers}
	c.LogOutput = logLines{l.cfg.Log}
	return c
}

// keepJoined joins the managers that are not members, until there are more than so many.
func (l *Liveness) keepJoined(ctx context.Context, list *memberlist.Memberlist, members int) {
	for {
		missing := l.missing(list)
		if len(missing) > 0 {
			if _, err := list.Join(missing); err != nil && ctx.Err() == nil {
				l.cfg.Log.Debug("join gossip", "peers", missing, "err", err)
			}
		}
		wait := rejoinEvery
		if list.NumMembers() < 2 {
			wait = rejoinFirst
		}
		if list.NumMembers() > members || backoff.Sleep(ctx, wait) != nil {
			return
		}
	}
}

func (l *Liveness) missing(list *memberlist.Memberlist) []string {
	known := map[string]bool{l.cfg.Advertise.String(): true}
	for _, m := range list.Members() {
		known[m.Address()] = true
	}
	var out []string
	for _, p := range l.cfg.Peers() {
		if !known[p] && len(out) < maxJoinPerRound {
			out = append(out, p)
		}
	}
	return out
}

// events passes deaths on. A node that left on its own accord is no death; nobody here does.
type events struct {
	cfg   Config
	peers *peers
}

func (e events) NotifyJoin(n *memberlist.Node)   { e.peers.set(n, true) }
func (e events) NotifyUpdate(n *memberlist.Node) { e.peers.set(n, true) }
func (e events) NotifyLeave(n *memberlist.Node) {
	e.peers.set(n, false)
	if n.Name != e.cfg.NodeID {
		e.cfg.OnDead(n.Name)
	}
}

// logLines passes memberlist's log on, at debug level: its warnings are about hints.
type logLines struct{ log *slog.Logger }

func (w logLines) Write(p []byte) (int, error) {
	w.log.Debug(strings.TrimSpace(string(p)))
	return len(p), nil
}
