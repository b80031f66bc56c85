package member

import (
	"context"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/api/checkup"
)

// checkupProbes bounds the wait for other nodes.
const checkupProbes = 5 * time.Second

// Checkup probes the way to managers and other nodes (machine.Cluster). The report is nil unless the node takes part in a cluster.
func (c *Cluster) Checkup(ctx context.Context) (m *checkup.Member, underlay string, manages bool) {
	n := c.current()
	if n == nil {
		return nil, "", false
	}
	m = &checkup.Member{Port: n.addr.Port(), Managers: map[string]string{}}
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
	return m, n.settings.Underlay, n.manages()
}
