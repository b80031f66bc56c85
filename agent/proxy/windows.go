package proxy

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"skein/agent/proxy/unread"
)

// This file has the flow control of HTTP/2 towards clients, and the bound of the memory that it lets them fill.

const (
	// connectionWindow has room for many streams. Uploads that wait for a worker keep their part of it. Once they have all of it,
	// the uploads that have the workers cannot finish.
	connectionWindow = 32 * unread.StreamWindow
	// maxFrameBytes is small because each connection keeps a buffer for its largest frame, outside the budget.
	maxFrameBytes = 64 << 10

	// Unread bodies get at most one part in unreadShare of the node's memory.
	unreadShare   = 4
	assumedMemory = 1 << 30
)

func http2Config() *http.HTTP2Config {
	return &http.HTTP2Config{
		MaxReceiveBufferPerStream:     unread.StreamWindow,
		MaxReceiveBufferPerConnection: connectionWindow,
		MaxReadFrameSize:              maxFrameBytes,
	}
}

func newUnreadBudget(cfg Config) *unread.Budget {
	memory := cfg.Memory
	if memory == nil {
		memory = unknownMemory
	}

	_, total := memory()
	share := cmp.Or(total, assumedMemory) / unreadShare
	return unread.NewBudget(max(share, unread.MinLimit), memory)
}

func unknownMemory() (available, total int64) { return 0, 0 }

// chargeBody returns a request that is canceled if the budget drops its body. The handler calls release at its end.
func (p *Proxy) chargeBody(c *gatheringConn, r *http.Request) (charged *http.Request, release func()) {
	ctx, cancel := context.WithCancel(r.Context())
	body := c.account.Open(r.Body, r.ContentLength, cancel)

	charged = r.WithContext(ctx)
	charged.Body = body
	return charged, func() {
		body.Close()
		cancel()
		if body.IsDropped() {
			p.warnOfDroppedBody()
		}
	}
}

func (p *Proxy) warnOfDroppedBody() {
	last := p.dropLogged.Load()
	isDue := last == nil || time.Since(*last) >= uploadWarningEvery
	if isDue && p.dropLogged.CompareAndSwap(last, new(time.Now())) {
		p.cfg.Logger.Warn("uploads are refused, because this node has no more memory for those that wait for an app: add replicas")
	}
}
