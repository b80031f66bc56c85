package member

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"sync"
	"syscall"
	"time"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/runtime/reason"
)

// checkupProbes bounds the wait for other nodes.
const checkupProbes = 5 * time.Second

// alertExpired is how TLS tells the other side that its certificate has expired, or is not valid yet (RFC 8446).
const alertExpired = tls.AlertError(45)

// sessionReason finds a manager's refusal of this node's certificate in the error of a session, of which gRPC keeps only the text.
// No probe sees that refusal, because it comes after the client's part of the handshake.
func sessionReason(text string) reason.Reason {
	if strings.Contains(text, alertExpired.Error()) {
		return reason.Reason{Code: reason.CertificateExpired}
	}
	return reason.Reason{}
}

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
		m.SessionReason = sessionReason(st.Err)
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
