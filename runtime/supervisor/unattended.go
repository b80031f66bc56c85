package supervisor

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/runtime"
)

// defaultStopTimeout is how long a container has to end after its stop signal when its configuration names no time.
const defaultStopTimeout = 10 * time.Second

// presence counts the connected clients. While the daemon lives there is always one: it follows ends and keeps descriptors.
type presence struct {
	mu     sync.Mutex
	n      int
	since  time.Time     // of the last client's leaving, or of this program's start
	change chan struct{} // capacity 1: the last client left, or a container is to end at another time
}

func newPresence() *presence { return &presence{since: time.Now(), change: make(chan struct{}, 1)} }

func (p *presence) come() { p.count(1) }

func (p *presence) leave() { p.count(-1) }

func (p *presence) count(by int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.n += by
	if p.n == 0 {
		p.since = time.Now()
		p.tell()
	}
}

func (p *presence) tell() {
	select {
	case p.change <- struct{}{}:
	default:
	}
}

// alone is since when nobody has been connected; false: somebody is.
func (p *presence) alone() (since time.Time, yes bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.since, p.n == 0
}

// setEndAfter changes how long the container outlives the last client.
func (c *container) setEndAfter(after time.Duration) error {
	if after < 0 {
		return c.errf(errdefs.ErrInvalidArgument, "end after %v: want 0 or more", after)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if st := c.rec.State.Status; c.deleted || st == "" || st == runtime.Stopped {
		return c.errf(errdefs.ErrFailedPrecondition, "end after: it does not run")
	}
	if c.rec.EndAfter == after {
		return nil
	}
	before := c.rec.EndAfter
	c.rec.EndAfter = after
	if err := c.save(); err != nil {
		c.rec.EndAfter = before
		return c.wrap("save state", err)
	}
	c.srv.presence.tell()
	return nil
}

// endUnattended ends containers whose time without a client is over, until ctx is done. It goes on with what an earlier supervisor began.
func (s *server) endUnattended(ctx context.Context) {
	for _, c := range s.all() {
		c.mu.Lock()
		begun := c.rec.Ending && c.runs()
		c.mu.Unlock()
		if begun {
			s.conns.Go(func() { c.end(ctx) })
		}
	}
	for {
		next := s.endDue(ctx)
		select {
		case <-ctx.Done():
			return
		case <-s.presence.change:
		case <-time.After(next):
		}
	}
}

// endDue ends what is due, and returns when to look again.
func (s *server) endDue(ctx context.Context) (next time.Duration) {
	next = lookAgain
	since, alone := s.presence.alone()
	if !alone {
		return next
	}
	for _, c := range s.all() {
		s.endHold(c)
		left, due := c.endsIn(time.Since(since))
		if due {
			s.conns.Go(func() { c.end(ctx) })
		} else if left > 0 {
			next = min(next, left)
		}
	}
	return next
}

// lookAgain is when endDue is called though nothing is known to be due.
const lookAgain = time.Hour

// runs says whether there is something to end. It is called with mu held.
func (c *container) runs() bool {
	return c.init != nil && (c.rec.State.Status == runtime.Running || c.rec.State.Status == runtime.Paused)
}

// endsIn says how much of the container's time is left after such a time without a client, 0 when it has none; due: it is over, which is
// recorded.
func (c *container) endsIn(alone time.Duration) (left time.Duration, due bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rec.EndAfter == 0 || c.rec.Ending || !c.runs() {
		return 0, false
	}
	if left = c.rec.EndAfter - alone; left > 0 {
		return left, false
	}
	c.srv.log.Warn("the daemon has been gone too long; stopping a task that can run on another node", "container", c.id, "after", c.rec.EndAfter)
	c.rec.Ending = true
	if err := c.save(); err != nil {
		c.srv.log.Error("cannot save a container's state", "container", c.id, "err", err)
	}
	return 0, true
}

// end sends the stop signal, and kills the container if it does not end in its time. A client that comes meanwhile changes nothing.
func (c *container) end(ctx context.Context) {
	c.mu.Lock()
	p, sig, limit := c.init, c.cfg.StopSignal, defaultStopTimeout
	if t := c.cfg.StopTimeout; t != nil {
		limit = time.Duration(*t) * time.Second
	}
	c.mu.Unlock()
	if limit != 0 {
		if err := c.ask(cmp.Or(sig, int(unix.SIGTERM))); err != nil {
			c.srv.log.Error("cannot ask a container to end", "container", c.id, "err", err)
		}
	}
	var over <-chan time.Time
	if limit >= 0 {
		t := time.NewTimer(limit)
		defer t.Stop()
		over = t.C
	}
	select {
	case <-p.done:
	case <-ctx.Done():
	case <-over:
		if err := c.signal("", int(unix.SIGKILL)); err != nil && !errdefs.IsFailedPrecondition(err) {
			c.srv.log.Error("cannot kill a container", "container", c.id, "err", err)
		}
	}
}

// ask sends a signal that the container shall hear, frozen or not.
func (c *container) ask(sig int) error {
	c.srv.gate.Enter()
	defer c.srv.gate.Leave()
	if c.state().Status == runtime.Paused {
		if err := c.resume(); err != nil {
			return err
		}
	}
	if err := c.signal("", sig); err != nil && !errdefs.IsFailedPrecondition(err) { // it has ended
		return err
	}
	return nil
}
