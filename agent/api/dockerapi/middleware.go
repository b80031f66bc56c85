package dockerapi

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"

	"skein/agent/api/dockerapi/conns"

	"github.com/moby/moby/api/types/common"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"

	"skein/manager/api"
	"skein/manager/api/endpoint"
)

// What handlers in front of this API, and beside it, need to answer as it does.

type connKey struct{}

// Conn returns the connection that Serve accepted a request on.
func Conn(r *http.Request) net.Conn {
	if c, ok := r.Context().Value(connKey{}).(*conns.Conn); ok {
		return c.Conn
	}
	return nil
}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

type relayedKey struct{}

// Relayed marks the context of a request that another node passes on for its client.
func Relayed(ctx context.Context) context.Context { return context.WithValue(ctx, relayedKey{}, true) }

func isRelayed(r *http.Request) bool { return r.Context().Value(relayedKey{}) != nil }

// Front gives a handler what all of this API have: headers, the check of the version, and an answer and a log line for an error or a
// panic. log may be nil.
func Front(log *slog.Logger, version string, serve func(http.ResponseWriter, *http.Request) error) http.Handler {
	h := &handlers{Config{Logger: cmp.Or(log, slog.New(slog.DiscardHandler)), Version: version}}
	return h.front(h.wrap(serve))
}

// ReadBody returns a body in JSON, which is bounded in size and time.
func ReadBody(w http.ResponseWriter, r *http.Request) ([]byte, error) { return readBody(w, r) }

// ReadJSON decodes such a body, and tolerates unknown fields.
func ReadJSON(w http.ResponseWriter, r *http.Request, v any) error { return readJSON(w, r, v) }

// WriteJSON answers with a value.
func WriteJSON(w http.ResponseWriter, code int, v any) error { return writeJSON(w, code, v) }

// Pull gives pull the request's credential, and answers with its progress.
func Pull(w http.ResponseWriter, r *http.Request, pull func(*registry.AuthConfig, func(jsonstream.Message)) error) error {
	p := &progress{w: w, hold: true}
	return p.finish(pull(registryAuth(r), p.emit))
}

// WriteError answers with the status of an error's kind, and its text.
func WriteError(w http.ResponseWriter, err error) {
	code, text := statusOf(err)
	endpoint.SetReason(w.Header(), api.ReasonOf(err))
	_ = writeJSON(w, code, common.ErrorResponse{Message: text})
}

// Upstream is a hijacked connection to another daemon.
type Upstream interface {
	io.ReadWriteCloser
	CloseWrite() error
}

// Splice hijacks the client's connection, answers with head, and copies both ways until upstream ends or the client is gone.
func Splice(ctx context.Context, w http.ResponseWriter, head string, upstream Upstream) error {
	client, err := takeOver(w, head)
	if err != nil {
		return err
	}
	conns.AwaitRead(client.conn)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() {
		upstream.Close()
		client.conn.Close()
	})
	go conns.WatchHangup(ctx, client.conn, true, client.ended, cancel)
	go func() { // ends with either connection
		_, _ = io.Copy(upstream, client.in)
		_ = upstream.CloseWrite()
	}()
	_, _ = io.Copy(client.conn, upstream) // a raw stream has no way to report an error
	upstream.Close()
	conns.AwaitSent(ctx, client.conn)
	client.close()
	return nil
}
