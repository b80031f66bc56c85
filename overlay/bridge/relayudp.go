package bridge

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/net/ipv6"

	"skein/runtime/backoff"
)

const (
	maxDatagramBytes = 1 << 16
	udpIdle          = 90 * time.Second
)

// udpEnds is a client, and the address of the node that it sends to.
type udpEnds struct {
	client netip.AddrPort
	node   netip.Addr
}

// udpFlow is the socket to the container for one udpEnds.
type udpFlow struct {
	udpEnds
	server net.Conn
	used   time.Time
	ended  chan struct{}
}

func (r *relay) listenUDP(ctx context.Context) error {
	l, err := net.ListenUDP("udp6", net.UDPAddrFromAddrPort(r.from))
	if err != nil {
		return err
	}
	// An answer must come from the address that was asked.
	if err := ipv6.NewPacketConn(l).SetControlMessage(ipv6.FlagDst, true); err != nil {
		l.Close()
		return err
	}
	r.listener = l
	go r.serveUDP(ctx, l)
	return nil
}

func (r *relay) serveUDP(ctx context.Context, l *net.UDPConn) {
	flows := map[udpEnds]*udpFlow{}
	buf, oob := make([]byte, maxDatagramBytes), ipv6.NewControlMessage(ipv6.FlagDst)
	for ctx.Err() == nil {
		n, oobn, _, client, err := l.ReadMsgUDPAddrPort(buf, oob)
		var control ipv6.ControlMessage
		if err != nil || control.Parse(oob[:oobn]) != nil {
			_ = backoff.Sleep(ctx, errorPause)
			continue
		}
		node, _ := netip.AddrFromSlice(control.Dst)
		ends := udpEnds{client, node}
		f := flows[ends]
		if f == nil || f.hasEnded() {
			delete(flows, ends)
			makeRoom(flows)
			if f = r.openFlow(ctx, l, ends); f == nil {
				continue
			}
			flows[ends] = f
		}
		f.used = time.Now()
		_ = f.server.SetReadDeadline(f.used.Add(udpIdle))
		_, _ = f.server.Write(buf[:n]) // datagrams may be lost
	}
}

// makeRoom ends the flow that was unused for longest if there are too many: DNS clients take a new port for each query.
func makeRoom(flows map[udpEnds]*udpFlow) {
	if len(flows) < maxFlowsOfPort {
		return
	}
	f := slices.MinFunc(slices.Collect(maps.Values(flows)), func(a, b *udpFlow) int { return a.used.Compare(b.used) })
	f.server.Close()
	<-f.ended
	delete(flows, f.udpEnds)
}

func (f *udpFlow) hasEnded() bool {
	select {
	case <-f.ended:
		return true
	default:
		return false
	}
}

// openFlow passes the container's answers on until the flow is idle. It returns nil if there is no room or no socket.
func (r *relay) openFlow(ctx context.Context, l *net.UDPConn, ends udpEnds) *udpFlow {
	if !r.admit() {
		return nil
	}
	server, err := r.dial(ctx, "udp4")
	if err != nil {
		r.leave()
		return nil
	}
	f := &udpFlow{udpEnds: ends, server: server, ended: make(chan struct{})}
	go func() {
		defer close(f.ended)
		defer r.leave()
		defer server.Close()
		defer context.AfterFunc(ctx, func() { server.Close() })()
		buf, from := make([]byte, maxDatagramBytes), (&ipv6.ControlMessage{Src: ends.node.AsSlice()}).Marshal()
		for {
			_ = server.SetReadDeadline(time.Now().Add(udpIdle))
			n, err := server.Read(buf)
			if err != nil {
				return
			}
			_, _, _ = l.WriteMsgUDPAddrPort(buf[:n], from, ends.client)
		}
	}()
	return f
}
