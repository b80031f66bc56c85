package member

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/agent/cluster/identity"
	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/consensus/keyring"
	"skein/manager/consensus/recovery"
	"skein/runtime/errkind"
)

// SwarmBackup writes all that the cluster knows, encrypted to the public half of a recovery key. The cluster goes on meanwhile.
func (c *Cluster) SwarmBackup(ctx context.Context, key string, w io.Writer) error {
	n, err := c.managerNode()
	if err != nil {
		return err
	}
	// Through the leader: a manager that is cut off would keep an old state as a new backup.
	if _, err := n.control.GetCluster(ctx, &api.GetRequest{}); err != nil {
		return fmt.Errorf("back up the cluster: %w", err)
	}
	sealed, err := backup.Seal(w, key)
	if err != nil {
		return err
	}
	if err := n.manager.Store().Snapshot()(sealed); err != nil {
		return fmt.Errorf("back up the cluster: %w", err)
	}
	return sealed.Close()
}

// ReadBackup writes what a target has of a volume.
func (c *Cluster) ReadBackup(ctx context.Context, r backup.Get, w io.Writer) error {
	n, err := c.managerNode()
	if err != nil {
		return err
	}
	return n.manager.ReadBackup(ctx, r, w)
}

// SwarmRestore makes this node the only manager of the cluster that a decrypted backup holds, and returns when the newest change in it was
// made. The addresses are this node's own.
func (m *Member) SwarmRestore(ctx context.Context, content io.Reader, req swarm.InitRequest) (newest time.Time, err error) {
	m.op.Lock()
	defer m.op.Unlock()
	if identity.Exists(m.dir) {
		return newest, errkind.Unavailable("%s", textAlready)
	}
	m.entering.Store(true)
	defer m.entering.Store(false)
	s, err := m.settingsFor(req.ListenAddr, req.AdvertiseAddr, req.DataPathAddr)
	if err == nil {
		err = m.prepare(s)
	}
	if err != nil {
		return newest, err
	}
	id, newest, err := m.restoreState(ctx, content, s)
	if err == nil {
		if err = m.start(id, s, nil); err == nil {
			err = m.current().joined(ctx)
		}
	}
	if err != nil {
		if n := m.current(); n != nil {
			m.set(nil, nil, "")
			n.stop()
		}
		return newest, errors.Join(fmt.Errorf("restore the cluster: %w", err), m.forget())
	}
	return newest, nil
}

// restoreState puts identity and log of a restored manager on the disk.
func (m *Member) restoreState(ctx context.Context, content io.Reader, s settings) (id *identity.Identity, newest time.Time, err error) {
	if err := os.Remove(keyring.Path(m.dir)); err != nil && !errors.Is(err, os.ErrNotExist) { // of an attempt that a crash ended
		return nil, newest, err
	}
	if m.keys, err = keyring.Create(m.dir); err != nil {
		return nil, newest, err
	}
	state, err := recovery.FromSnapshot(m.dir, m.keys, m.log, content)
	if err != nil {
		return nil, newest, err
	}
	req, err := identity.NewRequest()
	if err != nil {
		return nil, newest, err
	}
	cert, gossip, err := state.Certify(req.CSRPEM, time.Now())
	if err != nil {
		return nil, newest, err
	}
	id, err = identity.Install(m.dir, req, cert, gossip)
	if err != nil {
		return nil, newest, err
	}
	if addr := findLeader(ctx, id, state.Store); addr != "" {
		return nil, newest, errLives(addr)
	}
	generation, err := state.Take(recovery.Self{NodeID: id.NodeID(), Hostname: m.cfg.Hostname, RPCAddr: s.RPCAddr, UnderlayAddr: s.Underlay}, time.Now())
	if err == nil {
		m.log.Warn("the cluster was restored from a backup, and has one manager now", "generation", generation, "newest_change", state.Newest.UTC().Format(time.RFC3339))
	}
	return id, state.Newest, err
}
