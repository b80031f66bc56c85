// Package member is a node's membership in a cluster: founding, joining, leaving, roles, locking and recovery.
//
// A Member changes the membership, one operation at a time, and a Cluster is what the node's other parts ask. Both outlive any one
// cluster. The files are written and removed in such an order that the next start understands what a kill has left. The package knows
// no engine, network driver or runtime, only the interfaces of Node, so it is tested without root. Used by cmd/daemon.
package member

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/swarm"

	"skein/agent/cluster/identity"
	"skein/agent/statefile"
	"skein/agent/volumes/standby"
	"skein/manager"
	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/manager/consensus/keyring"
	"skein/runtime/errkind"
)

const (
	textNotManager = "This node is not a swarm manager. Use \"docker swarm init\" or \"docker swarm join\" to connect this node to swarm and try again."
	textWorker     = "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node or promote the current node to a manager."
	textAlready    = "This node is already part of a swarm. Use \"docker swarm leave\" to leave this swarm and join another one."
	textLocked     = "Swarm is encrypted and needs to be unlocked before it can be used. Please use \"docker swarm unlock\" to unlock it."
	textNotPart    = "This node is not part of a swarm"
)

// Config of a Member.
type Config struct {
	Hostname string
	// The daemon's flags; what a request to init or join says comes first.
	ListenAddr, AdvertiseAddr, DataPathAddr string
	// Reserve, ResticDir, ACME, AskRegistry, OpenPacked and Events are for the manager, see manager.Config.
	Reserve     int64
	ResticDir   string
	ACME        manager.ACME
	Events      func(events.Message)
	AskRegistry func(ctx context.Context, image string, auth []byte) error
	OpenPacked  func(ctx context.Context, image string) (io.ReadCloser, error)
	Logger      *slog.Logger
}

// Member changes this node's place in a cluster: none, worker or manager (dockerapi.Swarm). One operation at a time.
type Member struct {
	*Cluster
	cfg  Config
	node Node
	log  *slog.Logger

	op   sync.Mutex       // serialises init, join, leave, unlock, changes of the role
	keys *keyring.Keyring // under op: of a manager's data; nil on others

	// stopKeepingNetworks ends what keepNetworks has started, and leaves the networks running. It is called under op, before anything
	// else changes them, and may be repeated.
	stopKeepingNetworks func()

	life context.Context    // done when the daemon ends
	end  context.CancelFunc // is called under op
	wg   sync.WaitGroup     // of those that follow a node's role, or try to take it up
}

// New returns the one Member that changes c. It reads and starts nothing: see Resume.
func New(cfg Config, c *Cluster, node Node) *Member {
	life, end := context.WithCancel(context.Background())
	return &Member{Cluster: c, cfg: cfg, node: node, log: cfg.Logger, life: life, end: end, stopKeepingNetworks: func() {}}
}

func (m *Member) settingsFile() string { return filepath.Join(m.dir, "node.json") }

// Resume takes the node back to where it was before the daemon ended. What is in the way shows in SwarmInfo.
func (m *Member) Resume() {
	m.op.Lock()
	defer m.op.Unlock()
	if !identity.Exists(m.dir) {
		if m.hasHadSession() {
			note := fmt.Sprintf("this node was in a cluster, but its certificate is missing below %s: restore it from a backup and restart the daemon, or join again", m.dir)
			m.log.Error("cannot take part in the cluster", "err", note)
			m.set(nil, nil, note)
		}
		return
	}

	m.watchAddress()
	m.rejoin()
	if m.current() == nil {
		m.keepNetworks()
	}
}

// rejoin starts the node's part from its disk, or says why it cannot yet.
func (m *Member) rejoin() {
	if pause, reason := readManagerEnd(m.dir).hold(time.Now()); pause > 0 {
		m.log.Error("cannot take part in the cluster", "err", reason)
		m.keepTrying(reason, pause)
		return
	}
	err := m.fromDisk()
	if errors.Is(err, keyring.ErrLocked) {
		m.showLocked()
	} else if err != nil {
		// The node's own containers go on, and the API tells why the cluster does not.
		m.log.Error("cannot take part in the cluster", "err", err)
		m.keepTrying(err, tryAgainFirst)
	}
}

// fromDisk opens a manager's data keys and starts the node's part.
func (m *Member) fromDisk() (err error) {
	m.keys = nil
	if keyring.Exists(m.dir) {
		if m.keys, err = keyring.Open(m.dir); err != nil {
			return err
		}
	}
	return m.takeUp()
}

// showLocked has the API say that this manager waits for its key.
func (m *Member) showLocked() {
	m.log.Warn("this manager is locked: unlock it with \"docker swarm unlock\"")
	m.set(nil, errLocked, "")
}

// takeUp starts the node's part from what is on disk.
func (m *Member) takeUp() error {
	s, err := m.loadSettings()
	if err == nil {
		s, err = m.moved(s)
	}
	var id *identity.Identity
	if err == nil {
		if id, err = m.files().loadIdentity(); err != nil && !errdefs.IsFailedPrecondition(err) { // which says what to do
			err = fmt.Errorf("%w: restore the file, or %s", err, m.files().advice())
		}
	}
	if err == nil {
		err = m.start(id, s, nil)
	}
	return err
}

// files is called with op held.
func (m *Member) files() files {
	return files{dir: m.dir, keys: m.keys, log: m.log}
}

// useKeys gives a manager its data keys and encrypts the node's key with them; a worker has none. A crash on the way leaves what the
// next start understands: the keys are made before anything is encrypted with them, and removed after nothing is.
func (m *Member) useKeys(id *identity.Identity) (err error) {
	if id.Role() == api.RoleManager {
		if m.keys == nil {
			if m.keys, err = keyring.Create(m.dir); err != nil {
				return err
			}
		}
		return id.Protect(m.keys)
	}
	if err := id.Protect(nil); err != nil {
		return err
	}
	if err := m.files().putLogAside(); err != nil {
		return err
	}
	m.keys = nil
	if err := os.Remove(keyring.Path(m.dir)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the data keys of a former manager: %w", err)
	}
	return nil
}

// SwarmUnlock lets a locked manager take part again.
func (m *Member) SwarmUnlock(_ context.Context, key string) error {
	m.op.Lock()
	defer m.op.Unlock()
	if !m.locked() {
		if !identity.Exists(m.dir) {
			return errkind.Unavailable("%s", textNotManager)
		}
		return errkind.Conflict("swarm is not locked")
	}
	keys, err := keyring.Unlock(m.dir, key)
	if err != nil {
		return err
	}
	m.keys = keys
	m.set(nil, nil, "")
	if err := m.takeUp(); err != nil {
		m.log.Error("cannot take part in the cluster", "err", err)
		m.set(nil, err, "")
		return err
	}
	m.log.Info("this manager is unlocked")
	return nil
}

// start runs this node's part in the cluster until it is stopped. found, when set, makes a new cluster of it.
func (m *Member) start(id *identity.Identity, s settings, found *founding) error {
	if m.life.Err() != nil {
		return errkind.Unavailable("the daemon is ending")
	}
	if err := m.useKeys(id); err != nil {
		return err
	}
	m.stopKeepingNetworks()
	n, err := m.startNode(id, s, found)
	if err != nil {
		return err
	}
	m.set(n, nil, "")
	m.wg.Go(func() { m.follow(n) })
	return nil
}

// Close ends the node's part; nothing is left or removed. A leader hands over first, so that the others need no election.
func (m *Member) Close() {
	defer m.wg.Wait() // without op, which they may be waiting for
	m.op.Lock()
	defer m.op.Unlock()
	m.end()
	m.stopKeepingNetworks()
	n := m.current()
	m.set(nil, nil, "")
	if n == nil {
		return
	}
	if n.manager != nil {
		n.manager.HandOver(context.Background())
	}
	n.stop()
}

// Retire stops this node's tasks for the machine's shutdown.
func (m *Member) Retire(ctx context.Context) {
	if n := m.current(); n != nil {
		n.agent.Retire(ctx)
	}
}

// Standbys returns how this node asks the leader about standby copies, and false if it is in no cluster.
func (m *Member) Standbys() (standby.Cluster, bool) {
	n := m.current()
	if n == nil {
		return standby.Cluster{}, false
	}
	return standby.Cluster{NodeID: n.id.NodeID(), Leader: leaderOf(n, volumepb.NewStandbysClient)}, true
}

// SwarmInit makes a new cluster with this node as its only manager.
func (m *Member) SwarmInit(ctx context.Context, req swarm.InitRequest) (string, error) {
	m.op.Lock()
	defer m.op.Unlock()
	if req.ForceNewCluster {
		return m.recover(ctx, req)
	}
	if identity.Exists(m.dir) {
		return "", errkind.Unavailable("%s", textAlready)
	}
	m.entering.Store(true)
	defer m.entering.Store(false)
	if req.AutoLockManagers { // where clients of old put it
		req.Spec.EncryptionConfig.AutoLockManagers = true
	}
	s, err := m.settingsFor(req.ListenAddr, req.AdvertiseAddr, req.DataPathAddr)
	if err != nil {
		return "", err
	}
	f, err := m.newFounding(ctx, s, req)
	if err != nil {
		return "", err
	}
	if err := m.prepare(s); err != nil {
		return "", err
	}
	if err := f.install(m.dir); err != nil {
		return "", errors.Join(err, m.forget())
	}
	if err := m.start(f.id, s, f); err != nil {
		return "", errors.Join(fmt.Errorf("initialise the cluster: %w", err), m.forget())
	}
	return f.id.NodeID(), nil
}

// prepare does what can fail before the identity, which makes the node a member, is asked for.
func (m *Member) prepare(s settings) error {
	l, err := net.Listen("tcp", s.Listen)
	if err != nil {
		return errkind.Invalid("listen for other nodes: %v: name another address or port with --listen-addr", err)
	}
	if err := l.Close(); err != nil {
		return err
	}
	if err := m.files().putAside(); err != nil { // of a manager that has lost its certificate
		return err
	}
	return m.saveSettings(s)
}

// SwarmJoin makes this node a member of an existing cluster; the token decides on its role.
func (m *Member) SwarmJoin(ctx context.Context, req swarm.JoinRequest) error {
	m.op.Lock()
	defer m.op.Unlock()
	if identity.Exists(m.dir) {
		return errkind.Unavailable("%s", textAlready)
	}
	m.entering.Store(true)
	defer m.entering.Store(false)
	if len(req.RemoteAddrs) == 0 {
		return errkind.Invalid("at least one RemoteAddr is required to join: name a manager's address")
	}
	s, err := m.settingsFor(req.ListenAddr, req.AdvertiseAddr, req.DataPathAddr)
	if err != nil {
		return err
	}
	for _, r := range req.RemoteAddrs {
		addr, err := remoteAddress(r)
		if err != nil {
			return err
		}
		s.Seeds = append(s.Seeds, addr)
	}
	if err := m.prepare(s); err != nil {
		return err
	}
	id, err := m.obtainIdentity(ctx, s, req)
	if err != nil {
		return err
	}
	if err := m.start(id, s, nil); err != nil {
		return errors.Join(fmt.Errorf("join the cluster: %w", err), m.forget())
	}
	if err := m.current().joined(ctx); err != nil {
		n := m.current()
		m.set(nil, nil, "")
		n.leave(context.WithoutCancel(ctx)) // it may be in the group already
		n.stop()
		return errors.Join(fmt.Errorf("join the cluster: %w: nothing of it is left here, try again", err), m.forget())
	}
	return nil
}

// remoteWait bounds how long one of the given managers may take to answer.
const remoteWait = 8 * time.Second

// obtainIdentity asks the given managers in turn. A wrong token is not tried twice. What a failed attempt leaves is the node's key, so that
// a manager that had taken the node, but whose answer was lost, knows it again; nothing else.
func (m *Member) obtainIdentity(ctx context.Context, s settings, req swarm.JoinRequest) (*identity.Identity, error) {
	var errs []error
	for _, remote := range s.Seeds {
		id, err := m.askForIdentity(ctx, remote, s, req)
		if err == nil {
			return id, nil
		}
		errs = append(errs, err)
		lost := errdefs.IsUnavailable(err) || errdefs.IsDeadlineExceeded(err) || errors.Is(err, context.DeadlineExceeded)
		if !lost {
			return nil, errors.Join(append(errs, m.forget())...)
		}
		if ctx.Err() != nil {
			break
		}
	}
	_ = statefile.Remove(m.settingsFile())
	_ = os.Remove(m.dir) // unless the key is in it
	return nil, errkind.Unavailable("%v: no manager answered: compare the addresses, and see whether a firewall is between (TCP port %d)", errors.Join(errs...), defaultPort)
}

func (m *Member) askForIdentity(ctx context.Context, remote string, s settings, req swarm.JoinRequest) (*identity.Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, remoteWait)
	defer cancel()
	id, err := identity.Join(ctx, remote, req.JoinToken, identity.JoinOptions{
		StateDir: m.dir, Hostname: m.cfg.Hostname, RPCAddr: s.RPCAddr, UnderlayAddr: s.Underlay, Availability: string(req.Availability),
		LacksWireGuard: m.node.Host.CryptKeys().GetErr() != "",
	})
	if errdefs.IsNotImplemented(err) {
		return nil, errkind.Unavailable("join the cluster: the node at %s is a worker: name a manager's address", remote)
	}
	return id, err
}

// SwarmLeave takes the node out of its cluster and removes what the cluster had here.
func (m *Member) SwarmLeave(ctx context.Context, force bool) error {
	m.op.Lock()
	defer m.op.Unlock()
	if !identity.Exists(m.dir) {
		return errNotPart
	}
	n := m.current()
	if m.locked() && !force {
		return errkind.Unavailable("%s If the key is lost, %s.", textLocked, seeManual)
	}
	if n != nil && n.manager != nil && !force {
		return errkind.Unavailable("You are attempting to leave the swarm on a node that is participating as a manager. Removing this node leaves the swarm with fewer managers; the only way to restore a swarm that has lost consensus is to reinitialize it with `--force-new-cluster`. Use `--force` to suppress this message.")
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanWait) // half-way is no place to stop because the client went
	defer cancel()
	if n != nil && n.leave(ctx) {
		n.stop()
		m.files().dropLogs()
	}
	return m.clean(ctx, n, "")
}

// cleanWait bounds the removal of everything that the cluster had on this node.
const cleanWait = 2 * time.Minute

// clean ends the node's part and removes what the cluster had here, its identity last, so that what failed can be repeated.
func (m *Member) clean(ctx context.Context, n *clusterNode, note string) error {
	if n != nil {
		n.stop()
	}
	m.stopKeepingNetworks()
	m.set(nil, errors.New("this node is leaving its cluster"), "")
	m.node.Proxy.Leave(ctx)
	err := errors.Join(m.removeTasks(ctx), m.node.Network.Detach(ctx), m.node.Services.Left(ctx))
	if err == nil {
		if err = m.node.Network.Remove(ctx); err != nil {
			err = fmt.Errorf("remove the cluster's networks: %w", err)
		}
	}
	if err == nil {
		err = m.files().putAside()
	}
	if err == nil {
		err = m.forget()
	}
	if err != nil {
		err = fmt.Errorf("leave the cluster: %w: fix that, and leave again", err)
		m.set(nil, err, "")
		return err
	}
	m.set(nil, nil, note)
	return nil
}

func (m *Member) removeTasks(ctx context.Context) error {
	ids, err := m.node.Tasks.Tasks(ctx)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := m.node.Tasks.RemoveTask(ctx, id); err != nil {
			return fmt.Errorf("remove task %s: %w", id, err)
		}
	}
	return nil
}

// forget removes identity, cluster state and settings, the identity first: without it the rest means nothing.
func (m *Member) forget() error {
	if err := identity.Remove(m.dir); err != nil {
		return err
	}
	m.keys = nil
	return os.RemoveAll(m.dir)
}
