package member

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/runtime/reason"
)

// checkupProbes bounds the wait for other nodes.
const checkupProbes = 5 * time.Second

// Checkup probes the way to managers and other nodes (machine.Cluster). The report is nil unless the node takes part in a cluster.
func (c *Cluster) Checkup(ctx context.Context) (m *checkup.Member, underlay string, manages bool) {
	n := c.current()
	if n == nil {
		return nil, "", false
	}
	m = &checkup.Member{Port: n.addr.Port(), Managers: map[string]string{}, LostAddress: n.settings.lostAddress()}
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
			conn, err := n.mux.Dial(ctx, n.reach(addr), api.ALPNGossip) // all versions speak that
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				m.Managers[addr] = ""
				conn.Close()
				return
			}
			m.Managers[addr] = err.Error()
			if errors.Is(err, syscall.ECONNREFUSED) {
				m.StoppedManagers = append(m.StoppedManagers, addr)
			}
			if reason.Is(err, reason.CertificateExpired) && m.SessionError != "" { // gRPC keeps only the text of the session's own error
				m.SessionReason = reason.Of(err)
			}
		})
	}
	m.Gossip = n.gossip.Ping(ctx)
	wg.Wait()
	return m, n.settings.Underlay, n.manages()
}
