package proxy

import (
	"bufio"
	"errors"
	"net"
	"net/http"
	"net/netip"

	"github.com/pires/go-proxyproto"

	"skein/agent/connlimit"
)

// balancedListener lets the cluster's load balancers begin a connection with a header of the PROXY protocol. From anybody else that is
// a malformed request.
type balancedListener struct {
	*connlimit.Listener
	balancer func(netip.Addr) bool
}

// Accept implements net.Listener. It reads nothing, so a slow peer keeps no other waiting.
func (l balancedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil || !l.balancer(plain(c.RemoteAddr().(*net.TCPAddr).AddrPort().Addr())) {
		return c, err
	}
	return &balancedConn{halfCloser: c.(halfCloser), limit: l.Listener}, nil
}

type halfCloser interface {
	net.Conn
	CloseWrite() error
}

// balancedConn is a connection of a load balancer. Its first Read takes the header off, within the server's deadline for a request.
// Its addresses stay those of the socket, by which connlimit knows it.
type balancedConn struct {
	halfCloser
	limit  *connlimit.Listener
	reader *bufio.Reader // nil before the first Read
	err    error
	client netip.Addr // not valid if the load balancer named none, as in its own checks
}

// Read implements net.Conn.
func (c *balancedConn) Read(p []byte) (int, error) {
	if c.reader == nil {
		c.reader = bufio.NewReaderSize(c.halfCloser, 256) // holds a header of version 1; larger reads pass it by
		c.err = c.readHeader()
	}
	if c.err != nil {
		return 0, c.err
	}
	return c.reader.Read(p)
}

func (c *balancedConn) readHeader() error {
	header, err := proxyproto.Read(c.reader)
	if errors.Is(err, proxyproto.ErrNoProxyProtocol) {
		return nil
	}
	if err != nil {
		return err
	}
	source, tcp := header.SourceAddr.(*net.TCPAddr)
	if !tcp || header.Command.IsLocal() {
		return nil
	}
	if c.client = plain(source.AddrPort().Addr()); !c.limit.Reassign(c.halfCloser, c.client) {
		c.Close()
		return net.ErrClosed
	}
	return nil
}

// peerOf returns who opened the connection of a request: to this node, or to its load balancer.
func peerOf(r *http.Request) netip.Addr {
	if c := connOf(r); c != nil {
		if balanced, ok := c.halfCloser.(*balancedConn); ok && balanced.client.IsValid() {
			return balanced.client
		}
	}
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // the server wrote it
	return plain(peer.Addr())
}

// clusterProxies returns the cluster's trusted proxies, which the record of each service has.
func (t *table) clusterProxies() []netip.Prefix {
	for _, s := range t.services {
		return s.ClusterProxies
	}
	return nil
}
