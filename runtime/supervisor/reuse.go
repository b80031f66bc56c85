package supervisor

import (
	"context"
	"errors"

	"golang.org/x/sys/unix"
)

// maxIdle is how many connections a client keeps between calls.
const maxIdle = 8

// callIdle makes a call on a connection that an earlier call left. taken is false if there is none, or if the supervisor closed it without
// reading the request: then nothing has happened, and the caller connects again.
func (c *client) callIdle(ctx context.Context, r *request, fds []int) (resp response, taken bool, err error) {
	w := c.takeIdle()
	if w == nil {
		return resp, false, nil
	}
	unhook := context.AfterFunc(ctx, w.close)
	if ctx.Err() != nil || w.writeJSON(frameRequest, r, fds...) != nil {
		unhook()
		w.close()
		return resp, false, nil
	}
	resp, err = c.answerAndKeep(ctx, w, r.Op, unhook)
	// A unix socket is reset only if its peer closes with unread data.
	return resp, !errors.Is(err, unix.ECONNRESET), err
}

// answerAndKeep reads the answer, and keeps the connection if the supervisor offers that. unhook stops ctx from closing it.
func (c *client) answerAndKeep(ctx context.Context, w *wire, op string, unhook func() bool) (response, error) {
	resp, err := c.answer(ctx, w, op)
	c.mu.Lock()
	defer c.mu.Unlock()
	if unhook() && resp.KeepAlive && !c.closed && len(c.idle) < maxIdle {
		w.in = nil // it may have held a long list
		c.idle = append(c.idle, w)
	} else {
		w.close()
	}
	return resp, err
}

func (c *client) takeIdle() *wire {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.idle) == 0 {
		return nil
	}
	w := c.idle[len(c.idle)-1]
	c.idle = c.idle[:len(c.idle)-1]
	return w
}

// serveConn answers a connection's requests. The caller has entered the gate for the first.
func (s *server) serveConn(ctx context.Context, w *wire) {
	defer w.close()
	for s.serve(ctx, w) && s.awaitRequest(ctx, w) {
		s.gate.Enter()
		s.presence.come()
	}
}

// awaitRequest reports whether another request has arrived and may be served. It leaves the request unread: if this program ends or is
// replaced before it begins, the client can tell that it is safe to ask again.
func (s *server) awaitRequest(ctx context.Context, w *wire) bool {
	defer context.AfterFunc(ctx, w.close)()
	w.in = nil
	raw, err := w.conn.SyscallConn()
	if err != nil {
		return false
	}
	n := 0
	err = raw.Read(func(fd uintptr) bool {
		var first [1]byte
		var err error
		n, _, err = unix.Recvfrom(int(fd), first[:], unix.MSG_PEEK)
		return !errors.Is(err, unix.EAGAIN)
	})
	select {
	case <-s.door.Asked(): // an upgrade waits for a moment without requests
		return false
	default:
		return err == nil && n > 0
	}
}
