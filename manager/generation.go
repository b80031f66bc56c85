package manager

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/api/recoverypb"
	"skein/manager/auth/authz"
	"skein/manager/auth/ca"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// prover signs the cluster's generation for agents, once for each root.
type prover struct {
	mu    sync.Mutex
	root  string // whose signature proof is
	of    uint64
	proof []byte
}

func (p *prover) prove(c *store.Cluster) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.of == c.Generation && p.root == string(c.CaCertPem) {
		return p.proof
	}
	root, err := ca.ParseRoot(c.CaCertPem, c.CaKeyPem)
	if err != nil {
		return nil // nobody gets a certificate then, which is said elsewhere
	}
	p.root, p.of, p.proof = string(c.CaCertPem), c.Generation, root.ProveGeneration(c.Id, c.Generation)
	return p.proof
}

// Generation is that of this manager's state; 0: the cluster was never recovered.
func (m *Manager) Generation() (generation uint64) {
	m.store.View(func(tx store.ReadTx) { generation = tx.Cluster().GetGeneration() })
	return generation
}

// later reports whether the cluster's root vouches for a generation after that of this manager's state.
func (m *Manager) later(generation uint64, proof []byte) bool {
	var c *store.Cluster
	m.store.View(func(tx store.ReadTx) { c = tx.Cluster() })
	if generation <= c.GetGeneration() {
		return false
	}
	var roots []*x509.Certificate
	for _, text := range [][]byte{c.GetCaCertPem(), c.GetRotation().GetCertPem()} {
		if b, _ := pem.Decode(text); b != nil {
			if cert, err := x509.ParseCertificate(b.Bytes); err == nil {
				roots = append(roots, cert)
			}
		}
	}
	return api.ProvesGeneration(roots, m.cfg.ClusterID, generation, proof)
}

// standDown ends this manager's part in its group for good: its own agent follows a recovered cluster, which makes the node a manager again.
func (m *Manager) standDown(generation uint64) error {
	m.pastOnce.Do(func() {
		m.log.Warn("the cluster was recovered without this manager, which stands down: it joins again when it reaches a manager of that cluster",
			"recovered", recoverypb.TimeOf(generation).Format(time.RFC3339))
		m.mu.Lock()
		m.superseded = generation
		m.mu.Unlock()
		close(m.past)
	})
	return errPast(generation)
}

func errPast(generation uint64) error {
	return errkind.Precondition("this manager's state is of the time before the cluster was recovered, on %s: it takes part again when a manager of the recovered cluster reaches it; "+
		"if none does, see \"A manager that cannot take part\" in docs/operate/recovery.md",
		recoverypb.TimeOf(generation).Format(time.RFC3339))
}

// takeBack makes a record of a node whose certificate is all that is left of its joining. One that was a manager becomes a worker first, as all
// managers of an earlier generation do.
func (m *Manager) takeBack(ctx context.Context, nodeID string, h *api.Hello) error {
	caller, _ := authz.CallerFrom(ctx)
	_, err := m.store.Update(ctx, func(tx store.WriteTx) error {
		if tx.Node(nodeID) != nil || !api.MayReturn(tx.Cluster(), nodeID) {
			return nil
		}
		tx.Add(api.Expecting("node", nodeID, 0))
		tx.Add(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{
			Id: nodeID, Hostname: h.Hostname, Role: api.RoleWorker, WasManager: caller.Role == api.RoleManager, Availability: "active",
			RpcAddr: h.RpcAddr, UnderlayAddr: h.UnderlayAddr, FeatureLevel: h.FeatureLevel, Status: &api.NodeStatus{State: "unknown"},
		}}})
		return nil
	})
	if err != nil {
		return fmt.Errorf("take node %s back: %w", nodeID, err)
	}
	return nil
}
