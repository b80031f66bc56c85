package registry

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"time"
)

const (
	probeTimeout = 3 * time.Second
	probeKept    = time.Minute // what was found out about a host
	probesKept   = 256
)

// Transport is how the daemon sends a request to a registry of this node or of another node of the cluster; nil for all others. A node's
// own registry takes it without a credential; other nodes know managers by their certificates.
func (s *Server) Transport(r *http.Request) http.RoundTripper {
	if s == nil || s.cfg.Port == 0 {
		return nil
	}
	host, port, err := net.SplitHostPort(r.URL.Host)
	if err != nil || port != strconv.Itoa(s.cfg.Port) {
		return nil
	}
	ip, _ := netip.ParseAddr(host)
	ip = ip.Unmap()
	c := s.cluster.Load()
	switch own := host == "localhost" || ip.IsLoopback() || (c != nil && ip == c.Address); {
	case own && len(s.loopback) > 0:
		return inside{s.local}
	case own || c == nil || !ip.IsValid():
	case c.isNode(r.Context(), r.URL.Host):
		return c.nodes
	}
	return nil
}

// inside sends requests to this process, where there is no TLS.
type inside struct{ http.RoundTripper }

func (t inside) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Scheme = "http"
	return t.RoundTripper.RoundTrip(r)
}

// cluster is what the server knows while its node is in one.
type cluster struct {
	Cluster
	nodes *http.Transport

	mu     sync.Mutex
	probed map[string]probe
}

// probe is what a host turned out to be.
type probe struct {
	node  bool
	until time.Time
}

func newCluster(c Cluster) *cluster {
	out := &cluster{Cluster: c, probed: map[string]probe{}}
	out.nodes = &http.Transport{
		DialTLSContext:     func(ctx context.Context, _, addr string) (net.Conn, error) { return out.dial(ctx, addr) },
		DisableCompression: true, IdleConnTimeout: idleTimeout, MaxIdleConnsPerHost: 4,
	}
	return out
}

// dial connects to a node: its certificate must be of this cluster and name the address, for a credential may go there.
func (c *cluster) dial(ctx context.Context, addr string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	conf := c.Client.Clone()
	conf.NextProtos = []string{"http/1.1"}
	verify := conf.VerifyConnection
	conf.VerifyConnection = func(cs tls.ConnectionState) error {
		if err := verify(cs); err != nil {
			return err
		}
		return cs.PeerCertificates[0].VerifyHostname(host)
	}
	d := tls.Dialer{NetDialer: &net.Dialer{Timeout: probeTimeout}, Config: conf}
	return d.DialContext(ctx, "tcp", addr)
}

// isNode finds out whether a node of this cluster is at an address, and remembers it for a while.
func (c *cluster) isNode(ctx context.Context, addr string) bool {
	now := time.Now()
	c.mu.Lock()
	p, ok := c.probed[addr]
	c.mu.Unlock()
	if ok && now.Before(p.until) {
		return p.node
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := c.dial(ctx, addr)
	if err == nil {
		conn.Close()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.probed) >= probesKept {
		clear(c.probed)
	}
	c.probed[addr] = probe{err == nil, now.Add(probeKept)}
	return err == nil
}
