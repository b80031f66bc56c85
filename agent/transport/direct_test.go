package transport

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"testing"

	"golang.org/x/net/nettest"
	"golang.org/x/sys/unix"
)

func tcpPair() (a, b net.Conn, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	if a, err = net.Dial("tcp", l.Addr().String()); err == nil {
		b, err = l.Accept()
	}
	return a, b, err
}

func TestDirectConnIsAConn(t *testing.T) {
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		a, b, err := tcpPair()
		return direct(a), direct(b), func() { _, _ = a.Close(), b.Close() }, err
	})
}

// The API's relay resets connections and watches for hang-ups through the socket.
func TestNetConnIsTheSocket(t *testing.T) {
	a, b, err := tcpPair()
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	defer b.Close()
	if got := (&Conn{Conn: tls.Client(direct(a), nil)}).NetConn(); got != a {
		t.Errorf("got a %T, want the TCP connection", got)
	}
}

func TestDirectConnErrors(t *testing.T) {
	a, b, err := tcpPair()
	if err != nil {
		t.Fatal(err)
	}
	c := direct(a).(directConn)
	if err := errors.Join(b.(*net.TCPConn).SetLinger(0), b.Close()); err != nil {
		t.Fatal(err)
	}
	_, reset := c.Read(make([]byte, 1))
	_, broken := c.Write([]byte{0})
	_ = c.Close()
	_, closed := c.Read(make([]byte, 1))
	for want, got := range map[error]error{unix.ECONNRESET: reset, unix.EPIPE: broken, net.ErrClosed: closed} {
		if !errors.Is(got, want) || !strings.Contains(got.Error(), " tcp "+a.LocalAddr().String()+"->"+a.RemoteAddr().String()) {
			t.Errorf("got %v, want %v with both addresses", got, want)
		}
	}
}
