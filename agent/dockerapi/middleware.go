package dockerapi

import (
	"context"
	"io"
	"net"
	"net/http"

	"skein/agent/dockerapi/conns"

	"github.com/moby/moby/api/types/common"
)

// What handlers in front of this API need to answer as it does.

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

// WriteError answers with the status of an error's kind, and its text.
func WriteError(w http.ResponseWriter, err error) {
	code, text := statusOf(err)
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
	client.close()
	return nil
}
