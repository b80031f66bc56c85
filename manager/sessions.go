package manager

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"skein/manager/api"
	"skein/manager/api/recoverypb"
	"skein/manager/auth/authz"
	"skein/manager/dispatcher/clones"
	"skein/manager/store"
	"skein/runtime/errkind"
)

type sessionStream = grpc.BidiStreamingServer[api.AgentMessage, api.ManagerMessage]

// sessions keeps from the dispatcher the nodes that belong to another generation of the cluster, and clones.
type sessions struct {
	api.DispatcherServer
	m *Manager
}

// Session implements api.DispatcherServer.
func (s sessions) Session(stream sessionStream) error {
	m := s.m
	md, _ := metadata.FromIncomingContext(stream.Context())
	caller, _ := authz.CallerFrom(stream.Context())
	own := caller.NodeID == m.cfg.NodeID
	generation, proof := api.GenerationOf(md)
	if m.later(generation, proof) {
		if own && recoverypb.AddressOf(md) == m.cfg.RPCAddr { // and no clone of it
			return m.standDown(generation)
		}
		return errkind.Unavailable("this manager's state is of the time before the cluster was recovered, on %s", recoverypb.TimeOf(generation).Format(time.RFC3339))
	}
	_, decides := recoverypb.ConsentOf(md)
	if !decides && generation < m.Generation() && m.recall.Contested() { // a node of an older version follows whoever it meets
		return errNotFollowed(m.Generation())
	}
	if m.front.Current() == nil {
		return s.DispatcherServer.Session(stream)
	}
	recorded := m.cfg.RPCAddr
	if !own {
		m.store.View(func(tx store.ReadTx) { recorded = tx.Node(caller.NodeID).GetRpcAddr() })
	}
	session, err := m.clones.Admit(caller.NodeID, clones.Machine{Host: caller.Addr, Advertised: recoverypb.AddressOf(md)}, recorded, own)
	if err != nil {
		return err
	}
	defer session.End()
	return s.DispatcherServer.Session(watched{stream, session})
}

// watched tells the guard against clones that a session lives.
type watched struct {
	sessionStream
	session clones.Session
}

func (w watched) Recv() (*api.AgentMessage, error) {
	m, err := w.sessionStream.Recv()
	if err == nil {
		w.session.Heard()
	}
	return m, err
}

// followers refuses all calls of nodes that do not follow this manager's generation. It comes before authz, which would tell a node of a
// living cluster that it was removed, if that was done in a copy.
type followers struct{ m *Manager }

func (f followers) check(ctx context.Context) (err error) {
	md, _ := metadata.FromIncomingContext(ctx)
	consent, sent := recoverypb.ConsentOf(md)
	f.m.store.View(func(tx store.ReadTx) {
		c := tx.Cluster()
		if sent && !consent.Allows(c.GetGeneration()) && f.m.prover.prove(c) != nil { // nodes remember no generation without a proof
			err = api.ToGRPC(errNotFollowed(c.Generation))
		}
	})
	return err
}

func (f followers) unary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	err := f.check(ctx)
	if err != nil {
		return nil, err
	}
	return handler(ctx, req)
}

func (f followers) stream(srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	err := f.check(ss.Context())
	if err != nil {
		return err
	}
	return handler(srv, ss)
}

func errNotFollowed(generation uint64) error {
	return errkind.Unavailable("this manager leads a cluster that was recovered on %s, which the node does not follow yet: see \"skein swarm recovery\" there",
		recoverypb.TimeOf(generation).Format(time.RFC3339))
}
