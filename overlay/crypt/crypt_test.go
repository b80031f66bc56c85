package crypt

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/reach"
	"skein/test/lib/skip"

	"golang.org/x/sys/unix"
)

func TestNodeAddr(t *testing.T) {
	seen := map[netip.Addr]bool{}
	for _, node := range []uint32{1, 255, 256, 0x3f01, 1<<14 - 2} {
		for slot := range uint8(Slots) {
			a := NodeAddr(slot, node, false)
			if !Ranges(false)[slot].Contains(a) || !Ranges(true)[slot].Contains(NodeAddr(slot, node, true)) || seen[a] || !a.IsLinkLocalUnicast() || a == netip.MustParseAddr("169.254.169.254") {
				t.Errorf("node %d, slot %d: %s", node, slot, a)
			}
			seen[a] = true
		}
	}
}

// memory is a store.
type memory struct{ fds map[string]int }

func (m memory) StoreFD(_ context.Context, name string, fd int) error {
	dup, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if old, ok := m.fds[name]; ok {
		unix.Close(old)
	}
	m.fds[name] = dup
	return err
}

func (m memory) LoadFDs(_ context.Context, _ string) (map[string]int, error) {
	out := map[string]int{}
	for name, fd := range m.fds {
		dup, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			return nil, err
		}
		out[name] = dup
	}
	return out, nil
}

func (m memory) ReleaseFD(_ context.Context, name string) error {
	if fd, ok := m.fds[name]; ok {
		unix.Close(fd)
		delete(m.fds, name)
	}
	return nil
}

func mustJSON(t *testing.T, v any) []byte {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// options are those of a tunnel in a namespace of its own.
func options(t *testing.T, store FDStore) Options {
	t.Helper()
	skip.WithoutPrivileges(t, "make namespaces")
	ns, err := link.NewNS()
	conn, e := link.Dial(ns)
	if err = errors.Join(err, e, conn.SetUp(ident.Loopback, true)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(); ns.Close() })
	return Options{Conn: conn, Store: store, Log: slog.New(slog.DiscardHandler), KeysChanged: func() {}, Changed: func() {}, RotateEvery: time.Hour, Overlap: time.Minute}
}

// A successor is used only when the managers have published it for a while, and on the same port.
func TestRotateAlone(t *testing.T) {
	ctx := t.Context()
	k, err := New(ctx, options(t, nil))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	cfg := Config{Self: 1, Underlay: netip.MustParseAddr("127.0.0.1"), MTU: 1400}
	first, now := k.Keys()[0], time.Now()
	for _, s := range []struct {
		after   time.Duration
		publish bool
		keys    int
		slot    uint8
	}{{0, true, 1, 0}, {time.Hour, false, 2, 0}, {70 * time.Minute, false, 2, 0}, {80 * time.Minute, true, 2, 0}, {82 * time.Minute, true, 2, 1}, {83 * time.Minute, true, 1, 1}} {
		if s.publish {
			cfg.Published = k.Keys()
		}
		_, set := k.Set(ctx, cfg, false)
		_, settled := k.settle(now.Add(s.after))
		slots, err := k.Advance(now.Add(s.after))
		if err = errors.Join(set, settled, err); err != nil || len(k.Keys()) != s.keys || slots[1] != s.slot {
			t.Errorf("after %v: %d keys, slot %d, %v; want %d and %d", s.after, len(k.Keys()), slots[1], err, s.keys, s.slot)
		}
	}
	if last := k.Keys()[0]; last.Public == first.Public || last.Port != first.Port {
		t.Errorf("key %v after %v", last, first)
	}
}

func TestLowerIndexChangesItsKeyFirst(t *testing.T) {
	now, keys := time.Now(), []Key{{Slot: 0}, {Slot: 1}}
	for _, c := range []struct {
		peer   uint32
		active int
		goes   bool
	}{{1, 0, false}, {1, 1, true}, {3, 0, true}} {
		p := &peer{Node: Node{Index: c.peer, Keys: keys}, active: keys[c.active], status: reach.Status{Works: true}}
		k := &Tunnel{cfg: Config{Self: 2}, keys: make([]ownKey, Slots), published: now, peers: map[uint32]*peer{c.peer: p}}
		if k.successorKnown(now) != c.goes || !k.successorKnown(now.Add(overlapMax)) {
			t.Errorf("%+v", c)
		}
	}
}

func TestKeyOutlastsPeerThatLacksItsSuccessor(t *testing.T) {
	for _, test := range []struct {
		name           string
		answers, waits bool
	}{
		{name: "the peer answers", answers: true, waits: true},
		{name: "the peer is silent"},
	} {
		t.Run(test.name, func(t *testing.T) {
			now, theirs := time.Now(), []Key{{}}
			p := &peer{Node: Node{Index: 3, Keys: theirs}, status: reach.Status{Works: test.answers, Secret: reach.Secret{1}}}
			k := &Tunnel{cfg: Config{Self: 2}, keys: []ownKey{{}, {public: [32]byte{1}}}, published: now, peers: map[uint32]*peer{3: p}}

			if waits := !k.successorKnown(now.Add(100 * overlapMax)); waits != test.waits {
				t.Errorf("waits: %v", waits)
			}
		})
	}
}
