package nonblock

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"testing"

	"golang.org/x/net/nettest"
	"golang.org/x/sys/unix"
)

func tcpPair() (a, b Conn, err error) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return a, b, err
	}
	defer l.Close()
	if a.TCPConn, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err == nil {
		b.TCPConn, err = l.AcceptTCP()
	}
	return a, b, err
}

func TestConn(t *testing.T) {
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		a, b, err := tcpPair()
		return a, b, func() { _, _ = a.Close(), b.Close() }, err
	})
}

func TestErrors(t *testing.T) {
	a, b, err := tcpPair()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(b.SetLinger(0), b.Close()); err != nil {
		t.Fatal(err)
	}
	_, reset := a.Read(make([]byte, 1))
	_, broken := a.Write([]byte{0})
	_ = a.Close()
	_, closed := a.Read(make([]byte, 1))
	for want, got := range map[error]error{unix.ECONNRESET: reset, unix.EPIPE: broken, net.ErrClosed: closed} {
		if !errors.Is(got, want) || !strings.Contains(got.Error(), " tcp "+a.LocalAddr().String()+"->"+a.RemoteAddr().String()) {
			t.Errorf("got %v, want %v with both addresses", got, want)
		}
	}
}

func TestWriteBeyondTheBuffer(t *testing.T) {
	a, b, err := tcpPair()
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	sent, written := make([]byte, 16<<20), make(chan int, 1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	go func() {
		n, _ := a.Write(sent)
		_ = a.Close()
		written <- n
	}()
	got, err := io.ReadAll(b)
	if n := <-written; n != len(sent) || err != nil || !bytes.Equal(got, sent) {
		t.Errorf("wrote %d and read %d of %d bytes: %v", n, len(got), len(sent), err)
	}
}
