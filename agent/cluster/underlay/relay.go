package underlay

import (
	"context"
	"net"
	"time"

	"skein/manager/api"
	"skein/runtime/backoff"
)

const (
	dialWithin  = 3 * time.Second
	redialAfter = 300 * time.Millisecond
)

// Run relays packets until Callers is closed, and returns when ctx is done too.
func (u *Underlay) Run(ctx context.Context) error {
	u.cfg.Tunnel.UseRelay(func(via, to uint32, packet []byte) { u.send(ctx, via, to, packet) })
	defer func() {
		u.mu.Lock()
		u.relays = nil
		u.mu.Unlock()
		u.work.Wait()
	}()
	for {
		conn, err := u.cfg.Callers.Accept()
		if err != nil {
			return err
		}
		u.work.Go(func() { u.serve(ctx, conn) })
	}
}

// send calls the relay if it must. The other end finds no direct path either, and so calls it too.
func (u *Underlay) send(ctx context.Context, via, to uint32, packet []byte) {
	all := u.nodes.Load()
	if via == all.self {
		u.pass(all.self, to, packet)
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if addr := all.byIndex.Get(via).GetRelayAddr(); u.relays[via] == nil && u.relays != nil && addr != "" {
		s := newStream()
		u.relays[via] = s
		u.work.Go(func() { u.call(ctx, via, addr, s) })
	}
	u.relays[via].put(to, packet)
}

func (u *Underlay) call(ctx context.Context, via uint32, addr string, s *stream) {
	dialing, cancel := context.WithTimeout(ctx, dialWithin)
	defer cancel()
	conn, err := u.cfg.DialRelay(dialing, addr)
	if err == nil {
		err = s.run(ctx, conn, func(from uint32, packet []byte) bool {
			u.cfg.Tunnel.Relayed(via, from, packet)
			return true
		})
	}
	u.cfg.Log.Debug("no connection to a relay", "addr", addr, "err", err)
	_ = backoff.Sleep(ctx, redialAfter) // nothing follows when ctx is done
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.relays, via)
}

// serve passes on the packets of a node while it is in the cluster and this one is a manager. Its certificate names the sender.
func (u *Underlay) serve(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	id := conn.(interface{ Peer() api.NodeIdentity }).Peer().NodeID
	from, s := u.nodes.Load().byID[id].GetIndex(), newStream()
	if from == 0 {
		return
	}
	u.mu.Lock()
	if old := u.callers[from]; old != nil { // from the node's former address
		old.end()
	}
	ctx, s.end = context.WithCancel(ctx)
	defer s.end()
	u.callers[from] = s
	u.mu.Unlock()
	_ = s.run(ctx, conn, func(to uint32, packet []byte) bool { // the node calls again if it wants to
		switch all := u.nodes.Load(); {
		case all.byID[id] == nil || all.byIndex.Get(all.self).GetRelayAddr() == "":
			return false
		case to == all.self:
			u.cfg.Tunnel.Relayed(all.self, from, packet)
		default:
			u.pass(from, to, packet)
		}
		return true
	})
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.callers[from] == s {
		delete(u.callers, from)
	}
}

func (u *Underlay) pass(from, to uint32, packet []byte) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.callers[to].put(from, packet)
}
