package transport

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"
)

func rawSocketPair(t *testing.T) (client, server *rawSocket) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	wrap := func(conn net.Conn, err error) *rawSocket {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return withRawCalls(conn).(*rawSocket)
	}
	return wrap(net.Dial("tcp", listener.Addr().String())), wrap(listener.Accept())
}

func TestRawSocketCarriesMoreThanItsBuffers(t *testing.T) {
	client, server := rawSocketPair(t)
	sent := make([]byte, 8<<20)
	rand.Read(sent)
	go func() {
		defer client.Close()
		if n, err := client.Write(sent); n != len(sent) || err != nil {
			t.Errorf("wrote %d bytes: %v", n, err)
		}
	}()
	if got, err := io.ReadAll(server); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("the %d bytes that were read are not the %d that were sent: %v", len(got), len(sent), err)
	}
}

func TestRawSocketErrors(t *testing.T) {
	for _, c := range []struct {
		name        string
		fault       func(client, server *rawSocket) error
		read, write error
	}{
		{"deadline", func(c, _ *rawSocket) error { return c.SetDeadline(time.Now()) }, os.ErrDeadlineExceeded, os.ErrDeadlineExceeded},
		{"closed", func(c, _ *rawSocket) error { return c.Close() }, net.ErrClosed, net.ErrClosed},
		{"reset", func(_, s *rawSocket) error { return errors.Join(s.SetLinger(0), s.Close()) }, syscall.ECONNRESET, syscall.EPIPE},
	} {
		client, server := rawSocketPair(t)
		if err := c.fault(client, server); err != nil {
			t.Fatal(err)
		}
		if n, err := client.Read(make([]byte, 1)); n != 0 || !errors.Is(err, c.read) || os.IsTimeout(err) != os.IsTimeout(c.read) {
			t.Errorf("%s: read %d bytes: %v, want %v", c.name, n, err, c.read)
		}
		if n, err := client.Write([]byte{1}); n != 0 || !errors.Is(err, c.write) {
			t.Errorf("%s: wrote %d bytes: %v, want %v", c.name, n, err, c.write)
		}
	}
}

func TestRawPacketsTalkToAnOrdinarySocket(t *testing.T) {
	listen := func(host string) net.PacketConn {
		conn, err := net.ListenPacket("udp", net.JoinHostPort(host, "0"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		return conn
	}
	pass := func(from, to net.PacketConn, addr net.Addr) net.Addr {
		if _, err := from.WriteTo([]byte("ping"), addr); err != nil {
			t.Fatal(err)
		}
		buffer := make([]byte, 16)
		n, sender, err := to.ReadFrom(buffer)
		if err != nil || string(buffer[:n]) != "ping" {
			t.Fatalf("%v got %q: %v", addr, buffer[:n], err)
		}
		return sender
	}
	for _, host := range []string{"127.0.0.1", ""} { // The second has both families.
		raw := PacketsWithRawCalls(listen(host))
		ordinary := listen("127.0.0.1")
		rawAddr := pass(raw, ordinary, ordinary.LocalAddr())
		if got := pass(ordinary, raw, rawAddr); got.String() != ordinary.LocalAddr().String() {
			t.Errorf("the sender is %v, want %v", got, ordinary.LocalAddr())
		}
		raw.Close()
		if _, _, err := raw.ReadFrom(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			t.Errorf("read from a closed socket: %v", err)
		}
	}
}

func TestSocketAddressOfIPv6(t *testing.T) {
	want := netip.MustParseAddrPort("[2001:db8::7]:2377")
	if encoded := encodeAddress(want); encoded.decode() != want {
		t.Errorf("%v became %v", want, encoded.decode())
	}
}
