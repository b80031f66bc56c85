package gateway

import (
	"net"
	"net/http"
	"strconv"
	"sync"

	"skein/agent/dockerapi"
	"skein/manager/api/portforward"
	"skein/runtime/errkind"
)

const forwardHead = "HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n"

func (c *call) isPortForward() bool {
	return c.r.Method == http.MethodPost && c.route.Kind == "containers" && c.route.Verb == portforward.Verb
}

// forwardedPort is 0 if the query has no valid one.
func (c *call) forwardedPort() uint16 {
	port, err := strconv.ParseUint(c.r.URL.Query().Get("port"), 10, 16)
	if err != nil {
		return 0
	}
	return uint16(port)
}

// servePortForward connects the client to a port of a container of this node: see package portforward.
func (c *call) servePortForward() error {
	port := c.forwardedPort()
	switch {
	case port == 0:
		return errkind.Invalid("invalid port %.20q: want 1 to 65535", c.r.URL.Query().Get("port"))
	case !c.isHere():
		return c.notFound()
	case c.r.Header.Get("Upgrade") == "":
		c.w.WriteHeader(http.StatusNoContent)
		return nil
	}
	conn, err := c.DialContainer(c.r.Context(), c.route.Ref, port)
	if err != nil {
		return err
	}
	near, far := net.Pipe()
	var serving sync.WaitGroup
	serving.Go(func() { portforward.Serve(conn, far) })
	err = dockerapi.Splice(c.r.Context(), c.w, forwardHead, pipeEnd{near})
	near.Close()
	_ = conn.SetLinger(0) // it is still open only if the client is gone and the server does not read
	conn.Close()
	serving.Wait()
	return err
}

// pipeEnd takes the end of the client's input for the end of the stream: half closes are frames.
type pipeEnd struct{ net.Conn }

func (p pipeEnd) CloseWrite() error { return p.Close() }
