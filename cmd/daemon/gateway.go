package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"skein/agent/dockerapi"
	"skein/agent/engine/listeners"
	"skein/agent/gateway"
	"skein/agent/images/share"
	"skein/agent/transport"
	"skein/agent/volumes/browse"
	"skein/manager/api"
	"skein/manager/locate"
	"skein/manager/store"
	"skein/manager/users"
	"skein/runtime/errkind"
)

// newGateway puts the gateway in front of this node's API.
func newGateway(m *membership, handler http.Handler, images share.Verifying) *gateway.Gateway {
	handler = browse.Handler(handler, m.eng.Volumes.OpenVolume)
	return gateway.New(gateway.Config{
		Audit: m.logs, NameOf: func(ctx context.Context, kind, ref string) string { return objectName(ctx, m, kind, ref) },
		API: handler, Hostname: m.cfg.Hostname, Emit: m.eng.Bus.ClusterEvent, ExecAuthor: m.eng.API().ExecAuthor, TaskOf: m.eng.API().TaskOf,
		CheckVolumes: m.eng.Volumes.CheckStack, VerifyImage: images.Verify, Checkup: examiner{m}.answer,
		DialContainer: listeners.Inspect(m.eng.API().ContainerInspect).Dial,
		Cluster: func() *gateway.Cluster {
			if n := m.current(); n != nil {
				return n.forGateway()
			}
			return nil
		},
	})
}

// apiServer serves the API to clients.
type apiServer struct {
	member  *membership
	monitor *monitor
}

// serve serves the socket, and --api-addr if there is one.
func (s apiServer) serve(ctx context.Context, socket net.Listener) error {
	m := s.member
	log := m.log.With("component", "api")
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return dockerapi.Serve(ctx, socket, s.monitor.OnSocket(s.monitor.observe(m.gateway.Socket())), log)
	})
	g.Go(func() error { s.monitor.run(ctx); return nil })
	if m.cfg.APIAddr != "" {
		g.Go(func() error {
			l, err := net.Listen("tcp", m.cfg.APIAddr)
			if err != nil {
				return fmt.Errorf("--api-addr: %w", err)
			}
			l, handler := m.gateway.Remote(l, s.certificate)
			return dockerapi.Serve(ctx, l, s.monitor.observe(handler), log)
		})
	}
	return g.Wait()
}

// certificate is what this node shows to a client over TCP. Only a manager has one.
func (s apiServer) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	m := s.member
	n, err := m.managerNode()
	if err != nil {
		return nil, err
	}
	advertised, _, _ := net.SplitHostPort(n.settings.RPCAddr)
	dialled, _, _ := net.SplitHostPort(hello.Conn.LocalAddr().String())
	return users.ServerCertificate(n.manager.Store(), append([]string{m.cfg.Hostname, "localhost", advertised, dialled}, m.cfg.APINames...))
}

// serveRelayed answers the requests that other nodes relay.
func (n *clusterNode) serveRelayed(ctx context.Context) error {
	l, handler := n.gateway.Peers(n.mux.API())
	return dockerapi.Serve(ctx, l, handler, n.log.With("component", "api"))
}

func (n *clusterNode) forGateway() *gateway.Cluster {
	c := &gateway.Cluster{NodeID: n.id.NodeID(), Role: n.roleOf, DialManager: n.dialLeaderAPI, DialNode: n.dialNodeAPI}
	if n.manages() {
		c.Role = n.storedRole
		local := n.manager.Local()
		c.Manager = &gateway.Manager{Control: n.control, Users: api.NewUsersClient(local), Features: api.NewFeaturesClient(local), Index: locate.Index{Store: n.manager.Store()}, NodeAddr: n.nodeAddr}
	}
	return c
}

// storedRole is a manager's knowledge of roles. A removed node has none, though its certificate is good.
func (n *clusterNode) storedRole(_ context.Context, id api.NodeIdentity) (role string, err error) {
	n.manager.Store().View(func(tx store.ReadTx) { role = tx.Node(id.NodeID).GetRole() })
	if role == "" {
		return "", errkind.Denied("node %s is not part of the cluster", id.NodeID)
	}
	return role, nil
}

// leaderDial bounds how long a worker's answer waits for a leader that has just gone.
const leaderDial = 5 * time.Second

func (n *clusterNode) dialLeaderAPI(ctx context.Context) (gateway.Conn, error) {
	st := n.agent.Status()
	if !st.Connected {
		return nil, errors.New("this node has no session with one")
	}
	ctx, cancel := context.WithTimeout(ctx, leaderDial)
	defer cancel()
	conn, err := transport.Dial(ctx, n.reach(st.Leader), api.ALPNAPI, n.id.ClientTLS(api.RoleManager))
	if err != nil {
		return nil, err
	}
	return conn.(*transport.Conn), nil
}

// dialNodeAPI checks who answers: a node names its own address, and may name another's.
func (n *clusterNode) dialNodeAPI(ctx context.Context, id, addr string) (gateway.Conn, error) {
	dialled, err := n.mux.Dial(ctx, addr, api.ALPNAPI)
	if err != nil {
		return nil, err
	}
	conn := dialled.(*transport.Conn)
	if got := conn.Peer().NodeID; got != id {
		conn.Close()
		return nil, fmt.Errorf("node %s answers at its address %s", got, addr)
	}
	return conn, nil
}
