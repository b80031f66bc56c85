package dockerapi

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"

	"skein/runtime/errkind"
)

// isGRPC reports whether a request is for BuildKit's services: newer clients call them on the socket itself, older ones by POST /grpc.
func isGRPC(r *http.Request) bool {
	return r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
}

// upgrade takes a connection over that goes on in HTTP/2.
func upgrade(w http.ResponseWriter, r *http.Request) (net.Conn, error) {
	if p := r.Header.Get("Upgrade"); p == "" {
		return nil, errkind.Invalid("no upgrade in the request: ask for an upgrade to h2c")
	} else if p != "h2c" {
		return nil, errkind.Invalid("protocol %q not supported: ask for an upgrade to h2c", p)
	}
	c, err := takeOver(w, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n")
	if err != nil {
		return nil, err
	}
	return readAhead{c.conn, c.in}, nil
}

// readAhead is a connection of which some bytes were read already.
type readAhead struct {
	net.Conn
	in io.Reader
}

func (c readAhead) Read(p []byte) (int, error) { return c.in.Read(p) }

// serveHTTP2 serves one connection until it ends or ctx is done.
func serveHTTP2(ctx context.Context, conn net.Conn, h http.Handler) {
	l := &oneConn{conn: conn, done: make(chan struct{})}
	srv := &http.Server{
		Handler: h, Protocols: new(http.Protocols), ReadHeaderTimeout: headerTimeout, MaxHeaderBytes: maxHeader,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    log.New(io.Discard, "", 0), // of clients that go without a word
		ConnState: func(_ net.Conn, s http.ConnState) {
			if s == http.StateClosed || s == http.StateHijacked {
				l.end()
			}
		},
	}
	srv.Protocols.SetUnencryptedHTTP2(true)
	defer context.AfterFunc(ctx, func() { _ = srv.Close() })()
	_ = srv.Serve(l) // the listener's end
}

// oneConn is a listener that has one connection, and ends with it.
type oneConn struct {
	conn  net.Conn
	given bool
	once  sync.Once
	done  chan struct{}
}

func (l *oneConn) Accept() (net.Conn, error) {
	if !l.given {
		l.given = true
		return l.conn, nil
	}
	<-l.done
	return nil, net.ErrClosed
}

func (l *oneConn) end() { l.once.Do(func() { close(l.done) }) }

func (l *oneConn) Close() error {
	l.end()
	return nil
}

func (l *oneConn) Addr() net.Addr { return l.conn.LocalAddr() }
