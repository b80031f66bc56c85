package bridge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"skein/overlay/link"
	"skein/runtime/backoff"
)

const (
	// A flow takes up to two of the daemon's file descriptors, and one busy port must leave room for the others.
	maxFlowsOfPort = 1024
	maxFlowsOfNode = 4096

	relayBufferBytes = 16 << 10
	dialTimeout      = 10 * time.Second
	// drainTimeout is for what a container wrote just before it ended.
	drainTimeout = time.Second
	// errorPause follows an error that would come again at once, such as a lack of file descriptors.
	errorPause = 50 * time.Millisecond
)

// relayKey is a port at an IPv6 address of the node that leads to a container's IPv4 address.
type relayKey struct {
	protocol string
	from, to netip.AddrPort
}

// relay serves one relayKey in this process: the kernel does not translate between the families.
type relay struct {
	relayKey
	ns         *link.NS
	port, node chan struct{} // hold an element for each flow
	listener   io.Closer
	cancel     context.CancelFunc
}

// relays reports whether a port of the endpoint needs a relay.
func (l Endpoint) relays(p HostPort) bool {
	return p.HostIP.Is6() && !l.Addr6.IsValid() && (p.Protocol == "tcp" || p.Protocol == "udp")
}

// applyRelays runs exactly the relays that the endpoints need.
func (n *Networks) applyRelays() (err error) {
	want := map[relayKey]bool{}
	for _, endpoints := range n.endpoints {
		for _, l := range endpoints {
			for _, p := range l.Ports {
				if l.relays(p) && n.host.IPv6 {
					want[relayKey{p.Protocol, netip.AddrPortFrom(p.HostIP, p.Published), netip.AddrPortFrom(l.Addr4.Addr(), p.Target)}] = true
				}
			}
		}
	}
	for k, r := range n.relays {
		if !want[k] {
			r.stop()
			delete(n.relays, k)
		}
	}
	for k := range want {
		if n.relays[k] != nil {
			continue
		}
		r := &relay{relayKey: k, ns: n.host.NS, port: make(chan struct{}, maxFlowsOfPort), node: n.relayFlows}
		if e := r.start(); e != nil {
			err = errors.Join(err, fmt.Errorf("publish %s/%s: %w", k.from, k.protocol, e))
			continue
		}
		n.relays[k] = r
	}
	return err
}

// Close ends the relays. What the kernel serves goes on.
func (n *Networks) Close() {
	for _, r := range n.relays {
		r.stop()
	}
	clear(n.relays)
}

func (r *relay) start() error {
	ctx, cancel := context.WithCancel(context.Background())
	listen := r.listenTCP
	if r.protocol == "udp" {
		listen = r.listenUDP
	}
	r.cancel = cancel
	err := r.ns.Do(func() error { return listen(ctx) })
	if err != nil {
		cancel()
	}
	return err
}

// stop frees the port. The flows end within drainTimeout, for which other containers must not wait.
func (r *relay) stop() {
	r.cancel()
	r.listener.Close()
}

// admit reports whether there is room for a further flow, which must call leave.
func (r *relay) admit() bool {
	select {
	case r.port <- struct{}{}:
	default:
		return false
	}
	select {
	case r.node <- struct{}{}:
		return true
	default:
		<-r.port
		return false
	}
}

func (r *relay) leave() {
	<-r.node
	<-r.port
}

func (r *relay) dial(ctx context.Context, network string) (c net.Conn, err error) {
	err = r.ns.Do(func() error {
		c, err = (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, r.to.String())
		return err
	})
	return c, err
}

func (r *relay) listenTCP(ctx context.Context) error {
	l, err := net.ListenTCP("tcp6", net.TCPAddrFromAddrPort(r.from))
	if err != nil {
		return err
	}
	r.listener = l
	go func() {
		for ctx.Err() == nil {
			c, err := l.AcceptTCP()
			if err != nil {
				_ = backoff.Sleep(ctx, errorPause)
				continue
			}
			resetOnClose(c)
			if r.admit() {
				go r.serveTCP(ctx, c)
			} else {
				c.Close()
			}
		}
	}()
	return nil
}

// resetOnClose keeps the peer from taking a part of a stream for the whole, also when the daemon is killed.
func resetOnClose(c *net.TCPConn) { _ = c.SetLinger(0) }

func (r *relay) serveTCP(ctx context.Context, client *net.TCPConn) {
	defer r.leave()
	defer client.Close()
	c, err := r.dial(ctx, "tcp4")
	if err != nil {
		return
	}
	defer c.Close()
	server := c.(*net.TCPConn)
	resetOnClose(server)
	defer context.AfterFunc(ctx, func() {
		_ = client.SetDeadline(time.Now().Add(drainTimeout))
		_ = server.SetDeadline(time.Now().Add(drainTimeout))
	})()
	var up sync.WaitGroup
	up.Go(func() { pass(server, client) })
	pass(client, server)
	up.Wait()
}

// pass copies one direction with its end, or resets to if from fails. A failed write closes nothing: to may have answered before it stopped
// reading, and the other direction passes that on. io.Copy would not say which side failed.
func pass(to, from *net.TCPConn) {
	buf := make([]byte, relayBufferBytes)
	for {
		n, err := from.Read(buf)
		switch {
		case errors.Is(err, io.EOF):
			_ = to.SetLinger(-1) // the stream is whole: a close delivers the rest
			_ = to.CloseWrite()
			return
		case err != nil:
			to.Close()
			return
		}
		if _, err := to.Write(buf[:n]); err != nil {
			return
		}
	}
}
