package connlimit

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"testing"
	"time"
)

const limit = 32

// server answers "/" at once, and never ends its answer to "/busy". It trusts 127.0.0.9.
type server struct {
	*testing.T
	addr string
}

func serve(t *testing.T) server {
	t.Parallel()
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := New(tcp, limit, func(a netip.Addr) bool { return a == netip.MustParseAddr("127.0.0.9") })
	s := &http.Server{ConnState: l.ConnState, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/busy" {
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		}
	})}
	go func() { _ = s.Serve(l) }()
	t.Cleanup(func() { s.Close() })
	return server{t, tcp.Addr().String()}
}

// open connects from 127.0.0.host, and with a path waits for the header of an answer.
func (s server) open(host byte, path string) (net.Conn, error) {
	c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}).Dial("tcp", s.addr)
	if err != nil {
		return nil, err
	}
	s.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	if path != "" {
		_, _ = io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n")
		_, err = http.ReadResponse(bufio.NewReader(c), nil)
	}
	return c, err
}

func (s server) mustOpen(n int, host byte, path string) (all []net.Conn) {
	s.Helper()
	for range n {
		c, err := s.open(host, path)
		if err != nil {
			s.Fatalf("connection %d of 127.0.0.%d: %v", len(all), host, err)
		}
		all = append(all, c)
	}
	return all
}

func TestIdleConnectionsMakeRoom(t *testing.T) {
	for name, path := range map[string]string{"silent": "", "after a request": "/"} {
		t.Run(name, func(t *testing.T) {
			s := serve(t)
			other := s.mustOpen(1, 3, "")[0]
			first := s.mustOpen(2*limit, 2, path)[0]
			s.mustOpen(1, 2, "/")
			_, err := first.Read(make([]byte, 1))
			if err != io.EOF {
				t.Errorf("the oldest connection: %v, want it closed", err)
			}
			_, _ = io.WriteString(other, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
			_, err = http.ReadResponse(bufio.NewReader(other), nil)
			if err != nil {
				t.Errorf("the older connection of another client: %v", err)
			}
		})
	}
}

func TestManySilentClients(t *testing.T) {
	s := serve(t)
	for host := range byte(limit + 10) {
		s.mustOpen(1, 10+host, "")
	}
	s.mustOpen(1, 2, "/")
}

func TestBusyClientLeavesAQuarter(t *testing.T) {
	s := serve(t)
	s.mustOpen(limit*3/4, 2, "/busy")
	_, err := s.open(2, "/")
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("beyond its share: %v, want a refusal", err)
	}
	s.mustOpen(1, 3, "/")
}

func TestFullPortWaits(t *testing.T) {
	s := serve(t)
	busy := s.mustOpen(limit, 9, "/busy")
	late := s.mustOpen(1, 2, "")[0]
	_, _ = io.WriteString(late, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	_ = late.SetReadDeadline(time.Now().Add(2 * grace))
	_, err := late.Read(make([]byte, 1))
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("while all are busy: %v, want no answer", err)
	}
	busy[0].Close()
	_ = late.SetReadDeadline(time.Now().Add(time.Minute))
	_, err = http.ReadResponse(bufio.NewReader(late), nil)
	if err != nil {
		t.Errorf("after one has left: %v", err)
	}
}
