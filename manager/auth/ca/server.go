package ca

import (
	"context"
	"crypto/x509"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/auth/authz"
	"skein/manager/store"
	"skein/manager/store/encryption"
	"skein/runtime/errkind"
)

const (
	maxHostname = 255
	// Wrong tokens: a burst for typing errors, then one a second per host. 128 bits would take for ever anyway; this keeps the leader quiet.
	guessBurst  = 10
	guessPeriod = time.Second
	guessHosts  = 1024
)

// Store is what the CA needs of the cluster's store.
type Store interface {
	View(func(store.ReadTx)) error
	Update(context.Context, func(store.WriteTx) error) (uint64, error)
}

// Server implements api.CAServer. All but GetRootCA run on the leader.
type Server struct {
	api.UnimplementedCAServer
	store   Store
	log     *slog.Logger
	now     func() time.Time
	guesses *limiter
	demoted func(ctx context.Context, nodeID string) error

	external *External
}

// NewServer returns the CA service. now is the clock, nil: the real one.
func NewServer(st Store, log *slog.Logger, now func() time.Time) *Server {
	if log == nil {
		log = slog.Default()
	}
	if now == nil {
		now = time.Now
	}
	return &Server{store: st, log: log.With("component", "ca"), now: now, guesses: newLimiter(guessBurst, guessPeriod, guessHosts), external: NewExternal(nil)}
}

// AskWith sets the client of external authorities. Before the server is used.
func (s *Server) AskWith(e *External) { s.external = e }

// BeforeDemoted sets what a renewal waits for that gives a node the role of a worker. Before the server is used.
func (s *Server) BeforeDemoted(await func(ctx context.Context, nodeID string) error) {
	s.demoted = await
}

// GetRootCA returns the root certificate that join tokens are for; it is public.
func (s *Server) GetRootCA(context.Context, *api.Empty) (*api.RootCA, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	return &api.RootCA{CertPem: c.CaCertPem}, nil
}

// IssueCertificate lets a node with a valid token join: it registers the node and signs its certificate. The node's ID follows from its
// key, so that the same request sent twice is one node.
func (s *Server) IssueCertificate(ctx context.Context, r *api.IssueRequest) (*api.IssueReply, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	g, err := s.grantOf(ctx, c, r.Token)
	if err != nil {
		return nil, err
	}
	csr, err := ParseRequest(r.CsrPem)
	if err != nil {
		return nil, err
	}
	rec, err := nodeRecord(r, g.role)
	if err != nil {
		return nil, err
	}

	// A node that does not say its level is of 0.15.0 or older. The group would refuse it too, but only in the node's log.
	if g.role == api.RoleManager && max(r.FeatureLevel, api.MinLevel) < c.FeatureLevel {
		return nil, errkind.Precondition("the version of Skein on %s is too old to be a manager of this cluster, which has feature level %d: "+
			"install the version of the other managers there, and join again", rec.Hostname, c.FeatureLevel)
	}

	var refusal error
	if err := s.store.View(func(tx store.ReadTx) { refusal = encryption.CheckJoin(tx, rec.Hostname, r.Encrypts) }); err != nil {
		return nil, err
	}
	if refusal != nil {
		return nil, refusal
	}

	rec.Id = api.NodeIDFor(c.Id, csr.RawSubjectPublicKeyInfo)
	if err := s.register(ctx, rec, g); err != nil {
		return nil, err
	}
	reply, err := s.issue(ctx, csr, rec.Id, g.role, 0)
	if err != nil {
		return nil, err
	}
	s.log.Info("node joined", "node", rec.Id, "hostname", rec.Hostname, "role", g.role, "addr", rec.RpcAddr, "limited_token", g.limited)
	return reply, nil
}

// RenewCertificate gives a node a new certificate, with the role that the store gives it.
func (s *Server) RenewCertificate(ctx context.Context, r *api.IssueRequest) (*api.IssueReply, error) {
	caller, ok := authz.CallerFrom(ctx)
	if !ok || caller.NodeID == "" {
		return nil, errkind.Unauthenticated("renew certificate: the caller has none")
	}
	csr, err := ParseRequest(r.CsrPem)
	if err != nil {
		return nil, err
	}
	node := s.node(caller.NodeID)
	if node != nil && node.Role != api.RoleManager && s.demoted != nil {
		if err := s.demoted(ctx, node.Id); err != nil {
			return nil, err
		}
		node = s.node(caller.NodeID)
	}
	if node == nil {
		return nil, errkind.Denied("renew certificate: node %s was removed from the cluster: it must join again", caller.NodeID)
	}
	return s.issue(ctx, csr, node.Id, node.Role, 0)
}

// Reissue gives a manager a certificate on the word of its own store, which may be old: its certificate has expired, so it cannot ask the
// leader. That gives it nothing that it lacks, since the store has the root's key; the others still go by the role in theirs.
//
// The certificate is good from since, as the expired one was: if only this manager's clock is ahead, the others must take it all the same.
func (s *Server) Reissue(ctx context.Context, csrPEM []byte, nodeID string, since time.Time) (*api.IssueReply, error) {
	csr, err := ParseRequest(csrPEM)
	if err != nil {
		return nil, err
	}
	if s.node(nodeID) == nil {
		return nil, errkind.Precondition("its own state does not have node %s", nodeID)
	}
	return s.issue(ctx, csr, nodeID, api.RoleManager, max(0, s.now().Sub(since)-backDate))
}

func (s *Server) node(id string) (n *store.Node) {
	s.store.View(func(tx store.ReadTx) { n = tx.Node(id) })
	return n
}

// issue signs with the authority that the cluster has by now.
// It makes the certificate begin earlier by a time, unless an external authority decides that.
func (s *Server) issue(ctx context.Context, csr *x509.CertificateRequest, nodeID, role string, earlier time.Duration) (*api.IssueReply, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	a, err := authorityOf(c)
	if err != nil {
		return nil, err
	}
	from := s.now()
	if len(a.external) == 0 {
		from, a.life = from.Add(-earlier), a.life+earlier
	}
	pem, err := a.sign(ctx, s.external, csr, api.NodeIdentity{NodeID: nodeID, Role: role, ClusterID: c.Id}, from, s.addresses(nodeID)...)
	if err != nil {
		return nil, err
	}
	return &api.IssueReply{NodeId: nodeID, Role: role, CertPem: pem, ClusterId: c.Id, GossipKey: c.GossipKey, TrustPem: a.trust, ChainPem: a.chain}, nil
}

// addresses are what clients from outside the cluster find in a node's certificate: the one that it advertises. Where two nodes claim the same,
// neither may pass for the other.
func (s *Server) addresses(nodeID string) (out []netip.Addr) {
	s.store.View(func(tx store.ReadTx) {
		own := advertised(tx.Node(nodeID))
		if !own.IsValid() {
			return
		}
		for _, n := range tx.Nodes() {
			if n.Id != nodeID && advertised(n) == own {
				return
			}
		}
		out = []netip.Addr{own}
	})
	return out
}

func advertised(n *store.Node) netip.Addr {
	ap, _ := netip.ParseAddrPort(n.GetRpcAddr())
	return ap.Addr().Unmap().WithZone("")
}

func (s *Server) cluster() (*store.Cluster, error) {
	var c *store.Cluster
	s.store.View(func(tx store.ReadTx) { c = tx.Cluster() })
	if c == nil {
		return nil, errkind.Unavailable("certificate authority: the cluster's state is not there yet; try again")
	}
	return c, nil
}

// nodeRecord checks what the node says of itself.
func nodeRecord(r *api.IssueRequest, role string) (*store.Node, error) {
	bad := func(format string, args ...any) (*store.Node, error) {
		return nil, errkind.Invalid("join: "+format, args...)
	}
	if r.Hostname == "" || len(r.Hostname) > maxHostname || !printable(r.Hostname) {
		return bad("hostname %.64q: want 1 to %d printable characters", r.Hostname, maxHostname)
	}
	host, port, err := net.SplitHostPort(r.RpcAddr)
	if err != nil {
		return bad("advertise address %.64q: want host:port", r.RpcAddr)
	}
	if ip, err := netip.ParseAddr(host); err != nil || ip.IsUnspecified() || ip.IsMulticast() {
		return bad("advertise address %.64q: want the IP address of one interface; give it with --advertise-addr", r.RpcAddr)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return bad("advertise address %.64q: port out of range", r.RpcAddr)
	}
	if ip, err := netip.ParseAddr(r.UnderlayAddr); err != nil || ip.IsUnspecified() || ip.IsMulticast() {
		return bad("data path address %.64q: want the IP address of one interface; give it with --data-path-addr", r.UnderlayAddr)
	}
	availability := r.Availability
	switch availability {
	case "":
		availability = "active"
	case "active", "pause", "drain":
	default:
		return bad("availability %.64q: want active, pause or drain", r.Availability)
	}
	return &store.Node{
		Role: role, Availability: availability, Hostname: r.Hostname, RpcAddr: r.RpcAddr, UnderlayAddr: r.UnderlayAddr,
		Status: &api.NodeStatus{State: "unknown"},
	}, nil
}

func printable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r >= 0x7f })
}
