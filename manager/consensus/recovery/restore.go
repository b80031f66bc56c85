package recovery

import (
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"time"

	"skein/manager/api"
	"skein/manager/auth/ca"
	"skein/manager/consensus"
	"skein/manager/store"
)

// FromSnapshot reads the state that a backup holds, for a manager whose state directory has no log yet.
func FromSnapshot(stateDir string, cipher consensus.Cipher, log *slog.Logger, r io.Reader) (*State, error) {
	s := &State{Store: store.New(nil), dir: stateDir, log: consensus.AtRest{Dir: filepath.Join(stateDir, logDir), Cipher: cipher, Logger: log}}
	if err := s.Store.Restore(r); err != nil {
		return nil, fmt.Errorf("read the backup: %w", err)
	}
	s.Last, s.Newest = s.Store.Version(), s.Store.Time()
	s.Committed = s.Last
	if s.cluster() == nil {
		return nil, fmt.Errorf("read the backup: there is no cluster in it")
	}
	return s, nil
}

func (s *State) cluster() (c *store.Cluster) {
	s.Store.View(func(tx store.ReadTx) { c = tx.Cluster() })
	return c
}

// Certify makes a certificate of the cluster, leaf, then root, for the manager that the state is restored on, and tells the key of its gossip.
func (s *State) Certify(csrPEM []byte, now time.Time) (certPEM, gossipKey []byte, err error) {
	c := s.cluster()
	csr, err := ca.ParseRequest(csrPEM)
	if err != nil {
		return nil, nil, err
	}
	root, err := ca.ParseRoot(c.CaCertPem, c.CaKeyPem)
	if err != nil {
		return nil, nil, err
	}
	id := api.NodeIdentity{NodeID: api.NodeIDFor(c.Id, csr.RawSubjectPublicKeyInfo), Role: api.RoleManager, ClusterID: c.Id}
	certPEM, err = root.Issue(csr, id, now, ca.NodeCertLife)
	return certPEM, c.GossipKey, err
}
