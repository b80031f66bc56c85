package registry

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/net/netutil"

	"skein/manager/api"
)

// Cluster is what the registry needs of the node's place in a cluster.
type Cluster struct {
	// Address at which other machines reach this node.
	Address netip.Addr
	// Server shows the node's certificate, and verifies those that clients show.
	Server *tls.Config
	// Client trusts the nodes of the cluster, and shows them this node's certificate.
	Client *tls.Config
	// IsManager reports whether a node is a manager by now.
	IsManager func(context.Context, api.NodeIdentity) bool
}

// Join opens the registry at the node's address in the cluster, too, until leave is called. Where another program has the port on loopback it
// stays closed: its images are called "localhost:PORT/NAME" on this node, which are the other's then.
func (s *Server) Join(c Cluster) (leave func()) {
	c.Address = c.Address.Unmap()
	mine := newCluster(c)
	s.cluster.Store(mine)
	forget := func() {
		s.cluster.CompareAndSwap(mine, nil)
		mine.nodes.CloseIdleConnections()
	}
	address := net.JoinHostPort(c.Address.String(), strconv.Itoa(s.cfg.Port))
	if len(s.loopback) == 0 || slices.ContainsFunc(s.loopback, func(l net.Listener) bool { return l.Addr().String() == address }) {
		return forget
	}
	l, err := net.Listen("tcp", address)
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		l, err = listenBehindNAT(address)
	}
	s.note(address, err)
	if err == nil {
		s.serveOn(tls.NewListener(netutil.LimitListener(l, maxConns), forHTTP(c.Server)))
	}
	return func() {
		forget()
		s.note(address, nil)
		if err == nil {
			l.Close()
		}
	}
}

// forHTTP is the configuration of the node's port, for another protocol. Trust may change between connections.
func forHTTP(c *tls.Config) *tls.Config {
	out := c.Clone()
	out.NextProtos = []string{"http/1.1"}
	if newest := c.GetConfigForClient; newest != nil {
		out.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
			conf, err := newest(h)
			if conf != nil {
				conf = conf.Clone()
				conf.NextProtos = out.NextProtos
			}
			return conf, err
		}
	}
	return out
}

// fromManager reports whether a manager of the cluster sent a request.
func (s *Server) fromManager(r *http.Request) bool {
	c := s.cluster.Load()
	if c == nil || r.TLS == nil || len(r.TLS.VerifiedChains) == 0 {
		return false
	}
	id, err := api.IdentityOf(r.TLS.PeerCertificates[0])
	return err == nil && c.IsManager(r.Context(), id)
}

// listenBehindNAT listens at the address from which this node sends to its public one.
func listenBehindNAT(public string) (net.Listener, error) {
	c, err := net.Dial("udp", public) // which sends nothing
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return net.ListenTCP("tcp", &net.TCPAddr{IP: c.LocalAddr().(*net.UDPAddr).IP, Port: c.RemoteAddr().(*net.UDPAddr).Port})
}
