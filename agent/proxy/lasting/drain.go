package lasting

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"skein/runtime/instant"
)

// timeToFinish is what a response gets to finish when it holds up others.
const timeToFinish = 5 * time.Second

// Kind decides when a drain ends a response.
type Kind uint8

// A task's node cannot tell these from slow requests, and would wait for them all.
const (
	WebSocket   Kind = iota // at a moment of its own within the grace period
	EventStream             // at the end of the grace period, since some are finite
	GRPCStream              // the same, also if somebody waits for the task's successor
	Download                // only if somebody waits for the task's successor
)

// Drain ends the lasting responses of a task that has left rotation. The zero value is that of a task in rotation.
type Drain struct {
	mu   sync.Mutex
	open map[*Response]struct{}

	began        time.Time     // zero: the task is in rotation
	grace        time.Duration // 0: nothing is ended
	hurriedSince time.Time     // zero: no request waits for the task's successor
}

// Response is an open response of the task.
type Response struct {
	drain  *Drain
	kind   Kind
	opened time.Time
	cut    func()

	// The drain's mutex guards these.
	timer  *time.Timer // nil: no end is planned
	wasCut bool
}

// Follow adds a response whose header has just arrived. The drain calls cut at most once, on a goroutine of its own.
func (d *Drain) Follow(kind Kind, cut func()) *Response {
	r := &Response{drain: d, kind: kind, opened: time.Now(), cut: cut}

	d.mu.Lock()
	defer d.mu.Unlock()

	if d.open == nil {
		d.open = map[*Response]struct{}{}
	}
	d.open[r] = struct{}{}
	r.endAt(d.deadlineOf(r))
	return r
}

// Begin starts the drain. Called again, it only changes the grace period.
func (d *Drain) Begin(grace time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.began.IsZero() {
		d.began = time.Now()
	} else if grace == d.grace {
		return
	}

	d.grace = grace
	d.plan()
}

// Hurry notes that a request waits for the task's successor.
func (d *Drain) Hurry() {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.began.IsZero() || !d.hurriedSince.IsZero() {
		return
	}

	d.hurriedSince = time.Now()
	d.plan()
}

// Cancel lets a task that returns to rotation keep the responses that it still has.
func (d *Drain) Cancel() {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.began.IsZero() {
		return
	}

	d.began = time.Time{}
	d.grace = 0
	d.hurriedSince = time.Time{}
	d.plan()
}

// HasBegun stays true when the task has stopped.
func (d *Drain) HasBegun() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.began.IsZero()
}

// plan gives each open response its end, or none.
func (d *Drain) plan() {
	spreads := d.grace > 0 && d.hurriedSince.IsZero()

	var sockets []*Response
	for r := range d.open {
		if spreads && r.kind == WebSocket {
			sockets = append(sockets, r)
		} else {
			r.endAt(d.deadlineOf(r))
		}
	}
	d.spread(sockets)
}

// deadlineOf returns the latest end of a response. It is zero if the response may last as long as its task.
func (d *Drain) deadlineOf(r *Response) time.Time {
	if d.grace == 0 {
		return time.Time{}
	}

	graceEnds := d.began.Add(d.grace)
	isHurried := !d.hurriedSince.IsZero()
	hurryEnds := instant.Latest(d.hurriedSince, r.opened).Add(timeToFinish)

	switch {
	case r.kind == WebSocket && isHurried:
		return d.hurriedSince
	case r.kind == WebSocket:
		return instant.Latest(graceEnds, r.opened.Add(d.grace))

	case r.kind == EventStream && isHurried && hurryEnds.Before(graceEnds):
		return hurryEnds
	case r.kind == GRPCStream && r.opened.After(graceEnds):
		// This may be a slow unary call, whose result is right behind its header.
		return r.opened.Add(timeToFinish)
	case r.kind == EventStream, r.kind == GRPCStream:
		return graceEnds

	case isHurried:
		return hurryEnds
	}
	return time.Time{}
}

// spread gives each WebSocket an equal part of the grace period, and ends it at a random moment in that part. So clients reconnect at
// an even rate, and the nodes do not act in step.
func (d *Drain) spread(sockets []*Response) {
	slices.SortFunc(sockets, func(a, b *Response) int { return a.opened.Compare(b.opened) })

	from := time.Now()
	for i, r := range sockets {
		// A client that the last drain has sent here is not sent on at once.
		from = instant.Latest(from, r.opened.Add(d.grace))

		part := max(d.deadlineOf(r).Sub(from), 0) / time.Duration(len(sockets)-i)
		r.endAt(from.Add(rand.N(part + 1)))
		from = from.Add(part)
	}
}

// endAt replaces the planned end. The zero time plans none. The caller holds the drain's mutex.
func (r *Response) endAt(at time.Time) {
	if r.timer != nil {
		r.timer.Stop()
		r.timer = nil
	}

	if !at.IsZero() {
		r.timer = time.AfterFunc(time.Until(at), r.end)
	}
}

func (r *Response) end() {
	d := r.drain

	d.mu.Lock()
	_, isOpen := d.open[r]
	isDue := isOpen && r.timer != nil // The task may have returned to rotation just as the timer fired.
	if isDue {
		r.wasCut = true
		delete(d.open, r)
	}
	d.mu.Unlock()

	if isDue {
		r.cut()
	}
}

// WasCut reports whether the drain has ended the response. It is false for nil.
func (r *Response) WasCut() bool {
	if r == nil {
		return false
	}

	r.drain.mu.Lock()
	defer r.drain.mu.Unlock()
	return r.wasCut
}

// Forget is for a response that has ended. It does nothing for nil.
func (r *Response) Forget() {
	if r == nil {
		return
	}

	r.drain.mu.Lock()
	defer r.drain.mu.Unlock()

	r.endAt(time.Time{})
	delete(r.drain.open, r)
}
