package member

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/agent/cluster/identity"
	"skein/agent/cluster/transport"
	"skein/manager/api"
	"skein/manager/consensus/recovery"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// findLeaderWait is how long other managers have to say that the cluster lives.
const findLeaderWait = 4 * time.Second

// recover makes this manager the only one of its cluster, from what is on its disk: the others are lost. Containers go on. Until the new log
// is in its place, an error leaves everything as it was. It is called with op held.
func (m *Member) recover(ctx context.Context, req swarm.InitRequest) (string, error) {
	n := m.current()
	switch {
	case !identity.Exists(m.dir):
		return "", errkind.Precondition("--force-new-cluster makes a cluster from the state of a manager, and this node is in no cluster: leave the flag out, or restore a backup with \"docker swarm restore\"")
	case m.locked():
		return "", errLocked
	case n != nil && n.manager == nil:
		return "", errkind.Precondition("--force-new-cluster makes a cluster from the state of a manager, and this node is a worker: run it on a manager that is left")
	case n != nil && len(n.manager.Managers()) > 1 && n.manager.LeaderAddr() != "":
		ask, cancel := context.WithTimeout(ctx, findLeaderWait)
		defer cancel()
		if _, err := n.control.GetCluster(ask, &api.GetRequest{}); err == nil { // else the leader has just been lost
			return "", errLives(n.manager.LeaderAddr())
		}
	}
	s, err := m.loadSettings()
	if err != nil {
		return "", err
	}
	if req.AdvertiseAddr != "" {
		if s, err = m.settingsFor(req.ListenAddr, req.AdvertiseAddr, req.DataPathAddr); err != nil {
			return "", err
		}
	}
	id, err := m.files().loadIdentity()
	if err != nil {
		return "", err
	}
	if n != nil {
		n.stop()
	}
	if err := m.takeState(ctx, id, s); err != nil {
		if n != nil {
			err = errors.Join(err, m.takeUp())
		}
		return "", err
	}
	s.Seeds = nil // they are managers no more
	err = m.saveSettings(s)
	if err == nil {
		err = m.start(id, s, nil)
	}
	if err == nil {
		err = m.current().joined(ctx)
	}
	if err != nil {
		return "", fmt.Errorf("the cluster is recovered, but this manager does not work yet: %w: restart the daemon", err)
	}
	return id.NodeID(), nil
}

// takeState replaces this manager's log.
func (m *Member) takeState(ctx context.Context, id *identity.Identity, s settings) error {
	state, err := m.files().readState()
	if err != nil {
		return err
	}
	if addr := findLeader(ctx, id, state.Store); addr != "" {
		return errLives(addr)
	}
	if state.Damage != nil {
		m.log.Warn("the log is damaged: recovering the state from before the damage", "err", state.Damage)
	}
	generation, err := state.Take(recovery.Self{NodeID: id.NodeID(), Hostname: m.cfg.Hostname, RPCAddr: s.RPCAddr, UnderlayAddr: s.Underlay}, time.Now())
	if err != nil {
		return err
	}
	m.log.Warn("the cluster was recovered from this manager's state, and has one manager now; what the others did later is lost", "generation", generation,
		"newest_change", state.Newest.UTC().Format(time.RFC3339))
	return nil
}

func errLives(addr string) error {
	return errkind.Precondition("the cluster has a leader, through %s: nothing needs to be recovered. A manager that is lost is removed there with \"docker node demote\" and \"docker node rm\"; "+
		"for one whose own state is damaged, %s. To try a backup out, use \"skein swarm restore --check\"", addr, seeManual)
}

// findLeader returns the address of another manager that says that the cluster has a leader; empty: there is none.
func findLeader(ctx context.Context, id *identity.Identity, st *store.Store) string {
	ctx, cancel := context.WithTimeout(ctx, findLeaderWait)
	defer cancel()
	asked := 0
	found := make(chan string)
	st.View(func(tx store.ReadTx) {
		for _, n := range tx.Nodes() {
			if n.Role != api.RoleManager || n.Id == id.NodeID() || n.RpcAddr == "" {
				continue
			}
			asked++
			go func() {
				if leads(ctx, id, n.RpcAddr) {
					found <- n.RpcAddr
				} else {
					found <- ""
				}
			}()
		}
	})
	addr := ""
	for range asked {
		if a := <-found; a != "" {
			addr = a
			cancel()
		}
	}
	return addr
}

// leads reports whether a manager can read the cluster's newest state: only a leader with a majority lets it.
func leads(ctx context.Context, id *identity.Identity, addr string) bool {
	conn, err := transport.DialGRPC(addr, id.ClientTLS(api.RoleManager))
	if err != nil {
		return false
	}
	defer conn.Close()
	_, err = api.NewControlClient(conn).GetCluster(ctx, &api.GetRequest{})
	// One that leads and does not know this node, which was restored from a backup, refuses it.
	return err == nil || errdefs.IsPermissionDenied(api.FromGRPC(err))
}
