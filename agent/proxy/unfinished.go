package proxy

import (
	"net/http"
)

// This file lets a client of HTTP/1.0 tell that a response lacks its end. Without a Content-Length, it takes a normal close for the end.

// resettable is a client's connection as connlimit yields it.
type resettable interface {
	SetLinger(seconds int) error
	Reset() error
}

// unwrap returns the connection below the PROXY protocol.
func (c *gatheringConn) unwrap() halfCloser {
	if balanced, ok := c.halfCloser.(*balancedConn); ok {
		return balanced.halfCloser
	}
	return c.halfCloser
}

// setUnfinished says whether a close must be a reset. The kernel is told too, since it closes the sockets of a daemon that is killed.
func (c *gatheringConn) setUnfinished(isUnfinished bool) {
	linger := -1
	if isUnfinished {
		linger = 0
	}

	_ = c.unwrap().(resettable).SetLinger(linger) // It fails only if the connection is closed already.
	c.isUnfinished.Store(isUnfinished)
}

// Close implements net.Conn.
func (c *gatheringConn) Close() error {
	if c.isUnfinished.Load() {
		return c.unwrap().(resettable).Reset()
	}
	return c.halfCloser.Close()
}

// beginBody is for a response whose header is final. It does nothing if the client will see from the body itself where that ends.
func (x *exchange) beginBody() {
	hasEndMarker := x.in.ProtoAtLeast(1, 1) || x.answer.Header["Content-Length"] != nil
	if hasEndMarker || x.isUpgraded() {
		return
	}

	x.unfinished = connOf(x.in)
	if x.unfinished != nil {
		x.unfinished.setUnfinished(true)
	}
}

// endBody is for a response that has been written whole.
func (x *exchange) endBody() {
	if x.unfinished == nil {
		return
	}

	// Only what the kernel has is still delivered after a close.
	if http.NewResponseController(&x.response).Flush() == nil {
		x.unfinished.setUnfinished(false)
	}
}
