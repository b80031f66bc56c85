package crypt

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// machine starts daemons with one key file.
type machine struct {
	t    *testing.T
	opts Options
	cfg  Config
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, opts: options(t, nil), cfg: Config{Self: 1, Underlay: netip.MustParseAddr("127.0.0.1"), MTU: 1400}}
	m.opts.KeyFile = filepath.Join(t.TempDir(), "wireguard.json")
	return m
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) start() *Tunnel {
	m.t.Helper()
	tunnel, err := New(m.t.Context(), m.opts)
	m.must(err)
	m.t.Cleanup(tunnel.Close)
	return tunnel
}

// run starts a daemon with a tunnel.
func (m *machine) run() *Tunnel {
	m.t.Helper()
	tunnel := m.start()
	_, err := tunnel.Set(m.t.Context(), m.cfg, false)
	m.must(err)
	return tunnel
}

func (m *machine) write(content []byte) { m.must(os.WriteFile(m.opts.KeyFile, content, 0o600)) }

func TestKeysAfterBoot(t *testing.T) {
	for _, test := range []struct {
		name    string
		between func(m *machine, before *Tunnel)
		same    bool
	}{
		{name: "nothing has changed", between: func(*machine, *Tunnel) {}, same: true},
		{name: "a successor waits", same: true, between: func(m *machine, before *Tunnel) {
			m.must(before.addKey(time.Now()))
		}},
		{name: "the address has changed while the daemon ran", same: true, between: func(m *machine, before *Tunnel) {
			m.cfg.Underlay = netip.MustParseAddr("127.0.0.2")
			_, err := before.Set(m.t.Context(), m.cfg, false)
			m.must(err)
		}},
		{name: "a copy at another address", between: func(m *machine, _ *Tunnel) { m.cfg.Underlay = netip.MustParseAddr("127.0.0.2") }},
		{name: "a copy on another machine", between: func(m *machine, before *Tunnel) {
			m.write(mustJSON(m.t, keyFile{Format: keyFileFormat, Home: home{Machine: "other", Addr: m.cfg.Underlay}, Keys: before.keys}))
		}},
		{name: "an empty file", between: func(m *machine, _ *Tunnel) { m.write(nil) }},
		{name: "a short key", between: func(m *machine, _ *Tunnel) { m.write([]byte(`{"Format":1,"Keys":[{"Private":"AAAA"}]}`)) }},
		{name: "two keys in one slot", between: func(m *machine, before *Tunnel) {
			m.write(mustJSON(m.t, keyFile{Format: keyFileFormat, Home: before.home, Keys: slices.Repeat(before.keys, 2)}))
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			m := newMachine(t)
			before := m.run()
			test.between(m, before)
			before.Close()

			after := m.run()
			if same := after.Keys()[0] == before.Keys()[0]; same != test.same || same && !slices.Equal(after.Keys(), before.Keys()) {
				t.Errorf("keys %v, and before %v", after.Keys(), before.Keys())
			}
			if next := m.start().Keys(); !slices.Equal(next, after.Keys()) {
				t.Errorf("the file has %v, and the node uses %v", next, after.Keys())
			}
		})
	}
}

func TestOnlyMembersHaveAKeyFile(t *testing.T) {
	m := newMachine(t)
	tunnel := m.start()
	if _, err := os.Stat(m.opts.KeyFile); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("before the node joins: %v", err)
	}

	m.must(tunnel.Stop(t.Context()))
	if info, err := os.Stat(m.opts.KeyFile); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("in a plain cluster: %v, %v", info, err)
	}

	keys := tunnel.Keys()
	m.must(tunnel.Forget(t.Context()))
	if _, err := os.Stat(m.opts.KeyFile); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("after the node has left: %v", err)
	}
	if slices.Equal(tunnel.Keys(), keys) {
		t.Error("the node has left and kept its key")
	}
}

func TestTunnelRunsWithUnwritableKeyFile(t *testing.T) {
	m := newMachine(t)
	m.opts.KeyFile = filepath.Join(m.opts.KeyFile, "missing", "wireguard.json")
	tunnel := m.run()

	if _, err := tunnel.settle(time.Now().Add(2 * m.opts.RotateEvery)); err == nil || len(tunnel.Keys()) != 1 {
		t.Errorf("a successor that is not saved: %d keys, %v", len(tunnel.Keys()), err)
	}
}

func TestKeyFromTheFutureGetsASuccessor(t *testing.T) {
	m := newMachine(t)
	tunnel := m.run()

	_, err := tunnel.settle(time.Now().Add(-time.Hour))
	if err != nil || len(tunnel.Keys()) != Slots {
		t.Errorf("%d keys, %v", len(tunnel.Keys()), err)
	}
}
