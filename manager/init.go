package manager

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/netip"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/site"
	"skein/manager/auth/ca"
	"skein/manager/consensus/keyring"
	"skein/manager/control"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// Defaults of a new cluster. The overlay pool has 2,048 networks of the default size, the mesh pool a /22 for each of 4,096 nodes.
const (
	DefaultOverlayPool = "10.0.0.0/9"
	DefaultMeshPool    = "10.192.0.0/10"
	DefaultOverlayBits = 20
	DefaultDataPort    = 4789
	gossipKeyBytes     = 32
	ingressName        = "ingress"
)

// Seed is what a cluster begins with: its root, and the first node's certificate. It is made before the node's port can be opened, since
// that needs the certificate.
type Seed struct {
	ClusterID, NodeID string
	// CertPEM is the first node's certificate, leaf, then root; GossipKey goes with it into the node's identity.
	CertPEM, GossipKey []byte

	root *ca.Root
}

// NewSeed makes a cluster of one manager out of its certificate request. conf may name another root than a fresh one.
func NewSeed(ctx context.Context, csrPEM []byte, conf swarm.CAConfig) (*Seed, error) {
	csr, err := ca.ParseRequest(csrPEM)
	if err != nil {
		return nil, fmt.Errorf("make a cluster: %w", err)
	}
	now := time.Now()
	s := &Seed{ClusterID: api.NewID(), GossipKey: make([]byte, gossipKeyBytes)}
	rand.Read(s.GossipKey) // never fails: crypto/rand
	s.NodeID = api.NodeIDFor(s.ClusterID, csr.RawSubjectPublicKeyInfo)
	id := api.NodeIdentity{NodeID: s.NodeID, Role: api.RoleManager, ClusterID: s.ClusterID}
	if s.root, s.CertPEM, err = ca.Found(ctx, conf, csr, id, now); err != nil {
		return nil, fmt.Errorf("make a cluster: %w", err)
	}
	return s, nil
}

// InitSpec describes a new cluster and its first node. Zero values stand for the defaults.
type InitSpec struct {
	Seed *Seed
	Spec swarm.Spec
	// OverlayPools are cut into networks of OverlayBits, one after the other; MeshPool into blocks of nodes. The caller has checked them
	// against its routes.
	OverlayPools []netip.Prefix
	MeshPool     netip.Prefix
	OverlayBits  uint32
	DataPort     uint32 // of VXLAN
	// Avoid are the node's routes inside the overlay pools, which it has not reported yet when the ingress network is made.
	Avoid []netip.Prefix

	Hostname     string
	UnderlayAddr string
	Availability string
	// CanEncrypt says that this node has WireGuard. Without it the cluster begins in plain text, since "docker swarm init" has no way
	// to pass encryption=off.
	CanEncrypt bool
}

// CheckInit refuses a spec that InitCluster would refuse, before anything is made.
func CheckInit(s InitSpec) error {
	_, err := s.cluster()
	return err
}

// InitCluster makes this manager the first of a new cluster. Run must be under way, and the manager must be new.
func (m *Manager) InitCluster(ctx context.Context, s InitSpec) error {
	if err := m.initCluster(ctx, s); err != nil {
		return fmt.Errorf("make a cluster: %w", err)
	}
	m.log.Info("cluster made", "cluster", s.Seed.ClusterID)
	return nil
}

func (m *Manager) initCluster(ctx context.Context, s InitSpec) error {
	if s.Seed == nil || s.Seed.NodeID != m.cfg.NodeID || s.Seed.ClusterID != m.cfg.ClusterID {
		return errkind.Invalid("the seed is not that of this node's certificate")
	}
	c, err := s.cluster()
	if err != nil {
		return err
	}
	c.FeatureLevel = m.cfg.Level
	select {
	case <-m.ready:
	case <-ctx.Done():
		return ctx.Err()
	}
	raft, err := m.node()
	if err != nil {
		return err
	}
	if err := raft.Bootstrap(); err != nil {
		return err
	}
	if err := m.awaitLeading(ctx); err != nil {
		return err
	}
	first := &api.NodeRecord{Id: m.cfg.NodeID, Hostname: s.Hostname, Role: api.RoleManager, Availability: cmp.Or(s.Availability, "active"),
		UnderlayAddr: s.UnderlayAddr, RpcAddr: m.cfg.RPCAddr, FeatureLevel: m.cfg.Level, Status: &api.NodeStatus{State: "unknown"}}
	ingress := &api.NetworkRecord{Id: api.NewID(), Name: ingressName, Driver: "overlay", Ingress: true}
	for _, route := range s.Avoid {
		ingress.Avoid = append(ingress.Avoid, route.String())
	}
	_, err = m.store.Update(ctx, func(tx store.WriteTx) error {
		tx.Add(api.Expecting("cluster", c.Id, 0))
		tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: c}})
		tx.Add(&api.Change{Kind: &api.Change_PutNode{PutNode: first}})
		tx.Add(&api.Change{Kind: &api.Change_PutNetwork{PutNetwork: ingress}})
		return nil
	})
	return err
}

func (m *Manager) awaitLeading(ctx context.Context) error {
	for {
		changed := m.Changed()
		if m.IsLeader() {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// cluster is the cluster's record.
func (s *InitSpec) cluster() (*api.ClusterRecord, error) {
	spec, err := control.InitialClusterSpec(s.Spec)
	if err != nil {
		return nil, err
	}

	spec.CAConfig.SigningCACert, spec.CAConfig.SigningCAKey = "", "" // the seed has them
	c := &api.ClusterRecord{OverlayPool: DefaultOverlayPool, MeshPool: DefaultMeshPool}
	for i, p := range s.OverlayPools {
		if i == 0 {
			c.OverlayPool = p.String()
		}
		if len(s.OverlayPools) > 1 {
			c.OverlayPools = append(c.OverlayPools, p.String())
		}
	}
	if s.MeshPool.IsValid() {
		c.MeshPool = s.MeshPool.String()
	}
	c.OverlayBits = cmp.Or(s.OverlayBits, DefaultOverlayBits)
	c.DataPort = cmp.Or(s.DataPort, DefaultDataPort)
	if c.DataPort > 65535 {
		return nil, errkind.Invalid("data path port %d: want 1 to 65535", c.DataPort)
	}
	if c.SpecJson, err = json.Marshal(spec); err != nil {
		return nil, err
	}
	if spec.EncryptionConfig.AutoLockManagers {
		c.UnlockKey = keyring.NewUnlockKey()
	}

	label := spec.Labels[site.LabelEncryption]
	c.Encrypted = label == "on" || label == "" && s.CanEncrypt

	var ula [6]byte
	rand.Read(ula[1:]) // never fails: crypto/rand
	ula[0] = 0xfd
	c.UlaPrefix = netip.PrefixFrom(netip.AddrFrom16([16]byte(append(ula[:], make([]byte, 10)...))), 48).String()
	if s.Seed == nil {
		return c, nil
	}
	c.Id, c.GossipKey, c.CaCertPem = s.Seed.ClusterID, s.Seed.GossipKey, s.Seed.root.CertPEM()
	c.ForceRotate = spec.CAConfig.ForceRotate
	if c.CaKeyPem, err = s.Seed.root.KeyPEM(); err != nil {
		return nil, err
	}
	c.WorkerToken, c.ManagerToken = s.Seed.root.NewToken(), s.Seed.root.NewToken()
	return c, nil
}
