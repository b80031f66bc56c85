package daemon

import (
	"context"
	"fmt"
	"net"
	"time"
)

// tcpWait bounds the wait for a port behind a firewall that drops packets. The kernel would try for two minutes.
const tcpWait = 15 * time.Second

// dialTCP connects to a daemon that -H or a variable names as tcp://. Contexts have their own limits.
func dialTCP(ctx context.Context, dial func(context.Context) (net.Conn, error)) (net.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, tcpWait, fmt.Errorf("no answer in %s", tcpWait))
	defer cancel()
	return dialUntilDone(ctx, dial)
}

// dialUntilDone is for Docker's dialer, which ignores its context when it uses TLS.
func dialUntilDone(ctx context.Context, dial func(context.Context) (net.Conn, error)) (net.Conn, error) {
	dialled := make(chan attempt)
	go func() {
		conn, err := dial(ctx)
		result := attempt{err: err}
		if err == nil {
			keepAlive(conn)
			result.conn = conn
		}
		select {
		case dialled <- result:
		case <-ctx.Done():
			result.close()
		}
	}()
	select {
	case result := <-dialled:
		return result.conn, result.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
