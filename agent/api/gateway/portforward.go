package gateway

import (
	"context"
	"net"
	"strconv"
	"sync"

	"skein/agent/api/dockerapi"
	"skein/manager/api/endpoint"
	"skein/manager/api/portforward"
	"skein/runtime/errkind"
)

const forwardHead = "HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n"

// forwardedPort is 0 if the query has no valid one.
func (c *call) forwardedPort() uint16 {
	port, err := strconv.ParseUint(c.r.URL.Query().Get("port"), 10, 16)
	if err != nil {
		return 0
	}
	return uint16(port)
}

// forwardPort connects the client to a port of a container of this node: see package portforward.
func forwardPort(ctx context.Context, c *call) (any, error) {
	port := c.forwardedPort()
	switch {
	case port == 0:
		return nil, errkind.Invalid("invalid port %.20q: want 1 to 65535", c.r.URL.Query().Get("port"))
	case !c.isHere():
		return nil, c.notFound()
	case c.r.Header.Get("Upgrade") == "":
		return endpoint.None{}, nil
	}
	conn, err := c.DialContainer(ctx, c.route.Ref, port)
	if err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	var serving sync.WaitGroup
	serving.Go(func() { portforward.Serve(conn, far) })
	err = dockerapi.Splice(ctx, c.w, forwardHead, pipeEnd{near})
	near.Close()
	_ = conn.SetLinger(0) // it is still open only if the client is gone and the server does not read
	conn.Close()
	serving.Wait()
	return endpoint.Upgrade{}, err
}

// pipeEnd takes the end of the client's input for the end of the stream: half closes are frames.
type pipeEnd struct{ net.Conn }

func (p pipeEnd) CloseWrite() error { return p.Close() }
