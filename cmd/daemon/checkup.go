package daemon

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"skein/agent/engine/machine"
	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/store"
)

// checkupProbes bounds the wait for other nodes.
const checkupProbes = 5 * time.Second

// examiner answers the routes of package checkup.
type examiner struct{ *membership }

func (e examiner) answer(ctx context.Context, container string) (any, error) {
	if container != "" {
		c, err := e.eng.API().ContainerInspect(ctx, container, false)
		if err != nil {
			return nil, err
		}
		return machine.Listeners(c.State.Pid)
	}
	r := machine.Read(e.cfg.StateDir, e.cfg.RunDir)
	info, err := e.eng.Info(ctx)
	if r.Warnings = append(r.Warnings, info.Warnings...); err != nil {
		r.Warnings = append(r.Warnings, err.Error())
	}
	if n := e.current(); n != nil {
		if n.manages() {
			r.Disks[0].Reserve = uint64(e.cfg.reserve)
		}
		host, err := e.network.Facts()
		if err != nil {
			r.Warnings = append(r.Warnings, err.Error())
		}
		r.Member = n.checkup(ctx)
		r.Member.MTU, r.Member.PathMTU = host.UnderlayMTU, host.PathMTU
	}
	r.Ended = time.Now()
	return r, nil
}

func (n *clusterNode) checkup(ctx context.Context) *checkup.Member {
	self, _ := netip.ParseAddrPort(n.settings.RPCAddr) // checked at the node's start
	m := &checkup.Member{Port: self.Port(), Device: machine.Device(n.settings.Underlay), Managers: map[string]string{}}
	m.NotBefore, m.NotAfter = n.id.Validity()
	if st := n.agent.Status(); !st.Connected {
		m.SessionError = st.Err
	}
	ctx, cancel := context.WithTimeout(ctx, checkupProbes)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, peer := range n.agent.Managers() {
		addr := peer.RpcAddr
		wg.Go(func() {
			problem := ""
			if conn, err := n.mux.Dial(ctx, n.reach(addr), api.ALPNGossip); err != nil { // all versions speak that
				problem = err.Error()
			} else {
				conn.Close()
			}
			mu.Lock()
			defer mu.Unlock()
			m.Managers[addr] = problem
		})
	}
	m.Gossip = n.gossip.Ping(ctx)
	wg.Wait()
	return m
}

// nodeAddr is where a manager reaches a node, "" if it knows none of that id.
func (n *clusterNode) nodeAddr(id string) (addr string) {
	n.manager.Store().View(func(tx store.ReadTx) { addr = tx.Node(id).GetRpcAddr() })
	return addr
}
