package gateway

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"syscall"

	"skein/agent/api/dockerapi"
	"skein/agent/connlimit"
	"skein/manager/api"
)

// maxRemoteConns is below the bound of dockerapi.Serve, at which silent strangers would keep users waiting.
const maxRemoteConns = 1900

// Remote returns listener and handler for clients over TCP. A client proves that it has the key of a certificate, and the certificate's
// digest is a user's token: no authority vouches for clients, so none can make one up.
func (g *Gateway) Remote(l net.Listener, certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)) (net.Listener, http.Handler) {
	conf := &tls.Config{MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAnyClientCert, GetCertificate: certificate, SessionTicketsDisabled: true}
	bounded := connlimit.New(l, maxRemoteConns, nil)
	return tlsListener{tls.NewListener(bounded, conf)}, g.handler(func(c *call) error {
		bounded.ConnState(dockerapi.Conn(c.r), http.StateActive) // for good: a stranger's connection ends with its first request
		return c.fromRemote()
	})
}

func (c *call) fromRemote() error {
	if err := c.refuseOldClient(); err != nil {
		return err
	}

	state := dockerapi.Conn(c.r).(tlsConn).Conn.(*tls.Conn).ConnectionState()
	return c.serveUser(api.NewProof(api.ProofCertificate, state.PeerCertificates[0].Raw))
}

// tlsListener yields TLS connections that give access to their socket, by which dockerapi notices that an attached client is gone.
type tlsListener struct{ net.Listener }

func (l tlsListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return tlsConn{c.(Conn)}, nil
}

type tlsConn struct{ Conn }

func (c tlsConn) SyscallConn() (syscall.RawConn, error) {
	if sc, ok := c.NetConn().(syscall.Conn); ok {
		return sc.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
