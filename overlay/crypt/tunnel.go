package crypt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/overlay/link"
	"skein/overlay/reach"
	"skein/overlay/wg"
)

// FDStore keeps descriptors while the daemon is away. The supervisor's client is one.
type FDStore interface {
	StoreFD(ctx context.Context, name string, fd int) error
	LoadFDs(ctx context.Context, prefix string) (map[string]int, error)
	ReleaseFD(ctx context.Context, name string) error
}

// greetAllFor is how long after its start a daemon that took up keys begins all sessions itself.
const greetAllFor = 10 * time.Second

// Names in the store.
const (
	storePrefix = "crypt/"
	udpName     = storePrefix + "udp/0"
	tunName     = storePrefix + "device"
)

// DefaultPort is WireGuard's UDP port.
const DefaultPort = 51840

// Options configure a Tunnel.
type Options struct {
	// Conn leads into the node's network namespace. Only Set, Stop and Forget use it.
	Conn *link.Conn
	// Store keeps socket and device over restarts of the daemon; nil: they are gone with it.
	Store FDStore
	// KeyFile keeps the keys over restarts and reboots; empty: they are gone with the daemon. Set and Stop write it, so a machine that is in
	// no cluster has none, and its image can be copied.
	KeyFile string
	// Port is the UDP port; zero: DefaultPort.
	Port uint16
	// RotateEvery is how long a key is used at most before it gets a successor; zero: twelve hours.
	RotateEvery time.Duration
	// Overlap is how long the successor is published at least before it is used; zero: thirty seconds, or less for short-lived keys.
	Overlap time.Duration
	// KeysChanged is called when Keys returns something else. Changed is called when Advance should be, and when a path has
	// changed. Neither may block or call the Tunnel.
	KeysChanged, Changed func()
	Log                  *slog.Logger
}

// Config is who takes part.
type Config struct {
	Self      uint32     // index of this node
	Underlay  netip.Addr // where its WireGuard packets come from
	MTU       int        // of the device
	Kernel    bool       // the kernel's WireGuard is used if there is one
	Published []Key      // this node's keys as the others are told them
	Nodes     []Node
	Relays    []uint32 // nodes that all can call
}

// Node is another node.
type Node struct {
	Index    uint32
	Name     string
	Underlay netip.Addr
	Keys     []Key // the oldest first
}

// Relay is reach.Options.Relay.
type Relay = func(via, to uint32, packet []byte)

// Tunnel is the node's end of WireGuard. Its methods are safe for concurrent use.
type Tunnel struct {
	opts     Options
	log      *slog.Logger
	wake     chan struct{} // capacity 1: something is to be settled
	inKernel func() bool
	relays   atomic.Pointer[Relay]
	dev      atomic.Pointer[device] // written under mu; its paths may be used without

	mu        sync.Mutex
	closed    bool
	cfg       Config
	applied   bool      // the kernel has cfg; with none, no device
	keys      []ownKey  // the one in use first
	published time.Time // since when the second is
	retired   []Key     // the key before, which stays published until the peers have their new sessions
	retiredAt time.Time
	greetAll  time.Time // until then sessions are begun with everybody: an earlier daemon's died with it, and nobody else knows
	stored    map[string]int
	peers     map[uint32]*peer

	home        home // where the keys are used
	unconfirmed bool // the keys are from the disk, and may belong to the machine of which this one is a copy
	isSaved     bool // the key file has keys and home
	saveFailed  bool // which the log has said
}

// New takes up what an earlier daemon left in the store and in the key file. It starts nothing.
func New(ctx context.Context, opts Options) (t *Tunnel, err error) {
	opts.Port, opts.RotateEvery = cmp.Or(opts.Port, DefaultPort), cmp.Or(opts.RotateEvery, 12*time.Hour)
	opts.Overlap = cmp.Or(opts.Overlap, min(overlapFor, opts.RotateEvery/4))
	t = &Tunnel{opts: opts, log: opts.Log, wake: make(chan struct{}, 1), inKernel: sync.OnceValue(wg.InKernel)}
	if opts.Store != nil {
		if t.stored, err = opts.Store.LoadFDs(ctx, storePrefix); err != nil {
			return nil, fmt.Errorf("load what encrypts networks: %w", err)
		}
	}

	t.home.Machine = machineUUID()
	err = t.loadKeys()
	if err == nil {
		t.greetAll = time.Now().Add(greetAllFor)
		return t, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		t.log.Warn("generating a new WireGuard key", "err", err)
	}

	if err := t.firstKey(); err != nil {
		t.Close()
		return nil, fmt.Errorf("the node's WireGuard key: %w", err)
	}
	return t, nil
}

// release has the store let go of a descriptor.
func (t *Tunnel) release(ctx context.Context, name string) error {
	if fd, ok := t.stored[name]; ok {
		unix.Close(fd)
		delete(t.stored, name)
	}
	if t.opts.Store == nil {
		return nil
	}
	if err := t.opts.Store.ReleaseFD(ctx, name); err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("release %s: %w", name, err)
	}
	return nil
}

var errClosed = errors.New("the tunnel is closed")

// Set takes up who takes part, and returns the index of the device. Without full it does nothing for the config that it had last.
func (t *Tunnel) Set(ctx context.Context, cfg Config, full bool) (device int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return 0, errClosed
	}
	if err := t.moveHome(cfg.Underlay); err != nil {
		return 0, err
	}
	if full || !t.applied || !reflect.DeepEqual(cfg, t.cfg) {
		t.cfg = cfg
		if err = t.ensureDevice(ctx); err == nil {
			err = t.sync(t.dev.Load(), time.Now())
		}
		if t.applied = err == nil; err != nil {
			return 0, err
		}
		t.poke()
	}
	return t.dev.Load().index, nil
}

// Port is WireGuard's UDP port.
func (t *Tunnel) Port() uint16 { return t.opts.Port }

// InKernel reports whether the kernel's WireGuard is at work.
func (t *Tunnel) InKernel() bool {
	d := t.dev.Load()
	return d != nil && d.kernel
}

// Path returns how a node is reached; zero if it is no peer.
func (t *Tunnel) Path(node uint32) reach.Status {
	if d := t.dev.Load(); d != nil {
		return d.paths.Status(node)
	}
	return reach.Status{}
}

// Carries is reach.Finder.Carries.
func (t *Tunnel) Carries(ctx context.Context, node uint32, size int) bool {
	d := t.dev.Load()
	return d != nil && d.paths.Carries(ctx, node, size)
}

// UseRelay says how packets get to relays.
func (t *Tunnel) UseRelay(send Relay) { t.relays.Store(&send) }

func (t *Tunnel) relay(via, to uint32, packet []byte) {
	if send := t.relays.Load(); send != nil {
		(*send)(via, to, packet)
	}
}

// Relayed is reach.Paths.Relayed.
func (t *Tunnel) Relayed(via, from uint32, packet []byte) {
	if d := t.dev.Load(); d != nil {
		d.paths.Relayed(via, from, packet)
	}
}

func (t *Tunnel) poke() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// Stop deletes the device while there is nothing to encrypt. Keys stay.
func (t *Tunnel) Stop(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return errClosed
	}

	t.ensureSaved()
	return t.stop(ctx)
}

func (t *Tunnel) stop(ctx context.Context) error {
	if t.applied && t.dev.Load() == nil {
		return nil
	}
	err := t.removeDevice(ctx)
	t.cfg, t.applied = Config{}, err == nil
	return err
}

// Forget is Stop, and drops the keys: the node leaves the cluster. The next Keys are others.
func (t *Tunnel) Forget(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return errClosed
	}
	return errors.Join(t.stop(ctx), t.removeKeyFile(), t.firstKey())
}

// Close ends this process's part. The kernel's WireGuard goes on; for wireguard-go packets wait in the device until the next daemon reads them.
func (t *Tunnel) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	t.closeDevice()
	for _, fd := range t.stored {
		unix.Close(fd)
	}
	clear(t.stored)
}
