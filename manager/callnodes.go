package manager

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"skein/manager/api"
	"skein/manager/store"
)

// Bounds of calling nodes.
const (
	callFirst   = 5 * time.Second // after a term began, or a node was down
	callLast    = time.Minute     // of a node that may be gone for good
	callTimeout = 2 * time.Second
	callsAtOnce = 32
)

// callNodes tells nodes that are down where this manager is: they may know only managers that are gone, or addresses that are. All are called
// at once when a term begins in a recovered cluster, or with another address of this manager: before they count as down. Nodes of versions that do not understand it come back by themselves, where an address is the same.
func (m *Manager) callNodes(ctx context.Context, moved bool) error {
	nodes := m.store.Watch(store.KindNode)
	defer nodes.Close()
	for pause, all := callFirst, true; ; pause, all = min(2*pause, callLast), false {
		nodes.Take()
		call := &api.ManagersCall{Managers: []string{m.cfg.RPCAddr}}
		var addrs []string
		m.store.View(func(tx store.ReadTx) {
			c := tx.Cluster()
			if c == nil {
				return
			}
			call.Generation, call.Proof = c.Generation, m.prover.prove(c)
			for _, n := range tx.Nodes() {
				if n.Id != m.cfg.NodeID && n.RpcAddr != "" && (all && (moved || c.Generation != 0) || n.Status.GetState() == "down") {
					addrs = append(addrs, n.RpcAddr)
				}
			}
		})
		if len(addrs) == 0 {
			pause = callFirst / 2
			select {
			case <-ctx.Done():
				return nil
			case <-nodes.C():
			}
		}
		var g errgroup.Group
		g.SetLimit(callsAtOnce)
		for _, addr := range addrs {
			g.Go(func() error {
				if err := m.callNode(ctx, addr, call); err != nil {
					m.log.Debug("call a node", "addr", addr, "err", err)
				}
				return nil
			})
		}
		_ = g.Wait() // errors are in the log
		t := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			t.Stop()
			return nil
		case <-t.C:
		}
	}
}

func (m *Manager) callNode(ctx context.Context, addr string, call *api.ManagersCall) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	conn, err := m.cfg.DialNode(addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = api.NewAgentClient(conn).FollowManagers(ctx, call)
	return err
}
