package tasks

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"skein/overlay/diag"
	"skein/runtime/backoff"
)

const (
	// idleAfter is the silence after which a connection on which the server had the last word counts as one that is merely kept for later.
	idleAfter = 10 * time.Second
	// assetGrace keeps a task running after a proxy's last request. That may have been a page, whose scripts only this version has.
	assetGrace = 500 * time.Millisecond
	// lastAssetGrace replaces it for the last old task of an update. A script reaches that one only after a busy new task has returned 404.
	lastAssetGrace = 2 * time.Second
	// handshakeMax is how long a half-open connection is waited for. A far client takes it for open, and its request is on the way.
	handshakeMax = 3 * time.Second
	// ephemeralFirst is the first port that the kernel gives to those who do not ask for one: who connects to the outside has such a port.
	ephemeralFirst = 32768
	quietPoll      = 20 * time.Millisecond // the kernel announces no end of a connection; grows to quietPollMax
	quietPollMax   = 200 * time.Millisecond
	// A client that asked turns times since its task left rotation, each time answered within shortAnswer, keeps its connection for the next
	// request; no wait ends that. It is only spared in the middle of an answer, which momentMax is enough for with many of them.
	turns       = 2
	shortAnswer = 250 * time.Millisecond
	momentPoll  = 5 * time.Millisecond
	momentMax   = 300 * time.Millisecond
	tickLength  = 10 * time.Millisecond // the kernel's times are as exact as its clock's ticks: up to so much
)

// Quiet returns when no client is connected to the task's container any more, or its process has ended. Connections are counted where
// the server holds them, by its own sockets: they are the same however the client came, and say who spoke last.
func (t *controller) Quiet(ctx context.Context, limit time.Duration, all bool) error {
	c, err := t.mustContainer()
	if err != nil {
		return nil // nobody is connected to it
	}
	r, _, _ := c.Watch()
	if !r.State.Active() {
		return nil
	}
	ns, err := diag.Of(r.State.Pid)
	if err != nil {
		return err
	}
	defer ns.Close()
	crowd := newCrowd(time.Now(), limit, all)
	crowd.proxied = t.reach.table.proxied(t.a.TaskId)
	polls := backoff.Doubling{First: quietPoll, Max: quietPollMax}

	grace := assetGrace
	var lastRequest time.Time
	if t.reach.table.isLastOfOldVersion(t.a.TaskId) {
		grace = lastAssetGrace
		lastRequest = crowd.since // Its last page may have ended just before it left rotation.
	}

	for {
		r, removed, changed := c.Watch()
		if removed || !r.State.Active() {
			return nil
		}
		list, err := ns.TCP(diag.Listen, diag.SynRecv, diag.Established, diag.CloseWait, diag.FinWait1, diag.LastAck, diag.Closing)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(list, crowd.proxied.isRequest) {
			lastRequest = time.Now()
		}
		wait := polls.Next()
		switch crowd.look(time.Now(), list) {
		case gone:
			if time.Since(lastRequest) >= grace || time.Since(crowd.since) >= limit {
				return nil
			}
		case asking:
			wait = momentPoll
		}
		select {
		case <-time.After(wait):
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// What a task's clients are doing.
type doing int

const (
	gone   doing = iota // none is served
	asking              // short answers are under way, to clients that will ask again
	served              // clients are waited for
)

// crowd is a stopping task's clients.
type crowd struct {
	since   time.Time
	limit   time.Duration // for which they are waited for; below 0: only those with an open request are
	proxied proxied
	all     bool // also those that ask again and again are waited for
	asks    map[connection]*asks
	// moment is since when only short answers are under way; zero: they are not.
	moment time.Time
}

type connection struct{ local, remote netip.AddrPort }

// asks are a client's requests since its task left rotation.
type asks struct {
	last  time.Time
	count int
	first diag.Socket // the connection as it was first seen
}

func newCrowd(now time.Time, limit time.Duration, all bool) *crowd {
	return &crowd{since: now, limit: limit, all: all, asks: map[connection]*asks{}}
}

// look judges the sockets of the container as they are now: connections from elsewhere that came in. What a server has written and closed is not
// done before the client has it. A connection that nothing was said on for long is not waited for, unless the client waits for an answer.
func (c *crowd) look(now time.Time, list []diag.Socket) doing {
	waited := now.Sub(c.since)
	if slices.ContainsFunc(list, c.proxied.isRequest) && (waited < c.limit || !c.all && c.limit > 0 && waited < c.proxied.time) {
		return served
	}
	if waited >= c.limit.Abs() {
		return gone
	}
	open := map[uint16]bool{}
	for _, s := range list {
		if s.State == diag.Listen {
			open[s.Local.Port()] = true
		}
	}
	out := gone
	for _, s := range list {
		port := s.Local.Port()
		if s.State == diag.Listen || s.Local.Addr() == s.Remote.Addr() || s.Local.Addr().IsLoopback() || (!open[port] && port >= ephemeralFirst) {
			continue
		}
		switch s.State {
		case diag.SynRecv:
			if waited < handshakeMax {
				out = served
			}
		case diag.FinWait1, diag.LastAck, diag.Closing:
			if s.Unsent > 1 { // the end itself counts as one
				out = served
			}
		default:
			out = max(out, c.connected(now, s))
		}
	}
	if out != asking {
		c.moment = time.Time{}
		return out
	}
	if c.moment.IsZero() {
		c.moment = now
	}
	if now.Sub(c.moment) >= momentMax {
		return gone
	}
	return asking
}

// connected judges one connection.
func (c *crowd) connected(now time.Time, s diag.Socket) doing {
	idle := s.Unread == 0 && s.Unsent == 0 && s.Sent <= s.Received
	switch {
	case c.limit < 0 && c.hasOpenRequest(now, s):
		return served
	case c.limit < 0:
		return gone
	case idle && s.Sent >= idleAfter:
		return gone
	case c.all || s.State != diag.Established || !c.turning(now, s):
		return served
	case idle:
		return gone
	}
	return asking
}

// hasOpenRequest reports whether a client awaits the response to what it sent shortly before its task left rotation. Later requests come
// from connection pools and much earlier ones are long polls, and neither would end.
func (c *crowd) hasOpenRequest(now time.Time, s diag.Socket) bool {
	// On a new connection both times may fall into one tick of the kernel's clock.
	awaitsResponse := s.NeverSent || s.Unread > 0 || s.Unsent > 0 || s.Sent > s.Received
	age := c.since.Sub(now.Add(-s.Received))
	return awaitsResponse && age > -tickLength && age < c.limit.Abs()
}

// turning tells that client and server take turns: the client asks again and again and has each time its answer at once.
func (c *crowd) turning(now time.Time, s diag.Socket) bool {
	k := connection{s.Local, s.Remote}
	a := c.asks[k]
	if a == nil {
		a = &asks{last: c.since, first: s}
		c.asks[k] = a
	}

	// Both times are zero when data went both ways within one tick of the kernel's clock, or when the kernel reports no times.
	// Then only the segments can tell quick requests from a transfer whose receiver confirms each part, as in HTTP/2.
	if s.Received == 0 && s.Sent == 0 && !isBalancedExchange(a.first, s) {
		return false
	}

	if asked := now.Add(-s.Received); asked.Sub(a.last) > tickLength {
		a.last = asked
		a.count++
	}
	if s.Sent > s.Received { // its answer has not begun
		return a.count > turns && s.Received <= shortAnswer
	}
	return a.count >= turns && s.Received-s.Sent <= shortAnswer
}

// isBalancedExchange reports whether both sides of a connection have sent about as many segments between two readings.
func isBalancedExchange(before, after diag.Socket) bool {
	const maxRatio = 2 // Headers and body often have a segment each.

	in := after.SegmentsIn - before.SegmentsIn
	out := after.SegmentsOut - before.SegmentsOut
	fewer := min(in, out)
	return fewer > 0 && max(in, out)/fewer <= maxRatio
}
