package member

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"

	"google.golang.org/grpc"

	"skein/agent/cluster/transport"
	"skein/manager/api"
)

// dialNode connects to a node, and to no other that has its address. Without an id it takes any node, and never the tunnel.
func (n *clusterNode) dialNode(id, addr string) (*grpc.ClientConn, error) {
	return transport.DialGRPC(addr, n.trustOnly(id, addr), append(n.dialOptions(id == n.id.NodeID()), grpc.WithContextDialer(n.dialer(id)))...)
}

// dialStream is dialNode for the other protocols of the port.
func (n *clusterNode) dialStream(ctx context.Context, id, addr, alpn string) (net.Conn, error) {
	return transport.DialBy(ctx, n.dialer(id), addr, alpn, n.trustOnly(id, addr))
}

func (n *clusterNode) dialer(id string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		if id == "" || id == n.id.NodeID() {
			addr = n.reach(addr)
		}
		return n.underlay.Dial(ctx, id, addr)
	}
}

// trustOnly checks who answers: a node names its own address, and may name another's.
func (n *clusterNode) trustOnly(id, addr string) *tls.Config {
	conf := n.id.ClientTLS("")
	isMember := conf.VerifyConnection
	conf.VerifyConnection = func(cs tls.ConnectionState) error {
		if err := isMember(cs); err != nil {
			return err
		}
		peer, err := api.IdentityOf(cs.PeerCertificates[0])
		if err == nil && id != "" && peer.NodeID != id {
			return fmt.Errorf("node %s answers at the address %s of node %s", peer.NodeID, addr, id)
		}
		return err
	}
	return conf
}

func (n *clusterNode) dialRelay(ctx context.Context, addr string) (net.Conn, error) {
	return transport.Dial(ctx, addr, api.ALPNRelay, n.id.ClientTLS(api.RoleManager))
}

// withInsidePort adds where others reach this node through the tunnel: nowhere if it listens on one address only.
func (n *clusterNode) withInsidePort(c *api.NodeCrypt) *api.NodeCrypt {
	if at, _ := netip.ParseAddrPort(n.settings.Listen); c != nil && at.Addr().IsUnspecified() {
		c.InsidePort = uint32(at.Port())
	}
	return c
}
