package daemon

import (
	"crypto/tls"
	"net"
	"time"
)

const (
	probeEvery = 5 * time.Second
	lostProbes = 3
	// silenceLimit is when a TCP connection counts as dead, as after a laptop has changed its network. SSH gives up as soon.
	silenceLimit = probeEvery * (1 + lostProbes)
)

// tcpOf returns the TCP connection under conn, or nil.
func tcpOf(conn net.Conn) *net.TCPConn {
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	tcp, _ := conn.(*net.TCPConn)
	return tcp
}

// keepAlive has the kernel end an idle TCP connection whose peer has been silent for silenceLimit.
func keepAlive(conn net.Conn) {
	if tcp := tcpOf(conn); tcp != nil {
		// A system that refuses this keeps its own, longer limit.
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: probeEvery, Interval: probeEvery, Count: lostProbes})
	}
}

// limitUnacknowledged covers what keepAlive does not: no probe is sent while written data waits for its acknowledgement. Zero lifts the limit.
//
// It is not for uploads and streams. Linux applies it also to a healthy peer that is not reading, such as a busy program behind "exec -i".
func limitUnacknowledged(conn net.Conn, limit time.Duration) {
	tcp := tcpOf(conn)
	if tcp == nil {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) { _ = setRetransmitLimit(fd, limit) }) // Without it the system's limit holds.
}
