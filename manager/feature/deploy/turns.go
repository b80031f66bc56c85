package deploy

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const (
	// turnWait bounds one request for a turn. A client keeps its place for turnLease after it has asked, so a killed one soon loses it.
	turnWait  = 5 * time.Second
	turnLease = 20 * time.Second
	// maxWaiters bounds the places of one author, in all stacks together.
	maxWaiters = 100
)

// waiter is a client that waits to deploy a stack, or whose turn it is.
type waiter struct {
	stack, author, key string
	since, asked       time.Time
	served             bool // it stays first when one that has waited longer comes from the last leader
}

// line has the waiters of all stacks, in the order of their turns. It is not stored: clients tell the next leader how long they have waited.
type line struct {
	mu      sync.Mutex
	waiters []*waiter
	left    chan struct{} // is closed when one leaves
}

func (w *waiter) is(other *waiter) bool {
	return w.stack == other.stack && w.author == other.author && w.key == other.key
}

// ask gives w a place or keeps it, and counts those before it. idle says that no deploy of the stack is in progress.
func (l *line) ask(w *waiter, idle bool) (ahead int, left <-chan struct{}, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiters = slices.DeleteFunc(l.waiters, func(other *waiter) bool { return time.Since(other.asked) > turnLease })
	if !slices.ContainsFunc(l.waiters, w.is) {
		at, own := 0, 0
		for i, other := range l.waiters {
			if other.stack == w.stack && (other.served || !other.since.After(w.since)) {
				at = i + 1
			}
			if other.author == w.author {
				own++
			}
		}
		if own >= maxWaiters {
			return 0, nil, errkind.Conflict("%d deploys of %s wait for their turn already: try again later", own, w.author)
		}
		l.waiters = slices.Insert(l.waiters, at, w)
	}
	at := slices.IndexFunc(l.waiters, w.is)
	for _, other := range l.waiters[:at] {
		if other.stack == w.stack {
			ahead++
		}
	}
	w = l.waiters[at]
	w.asked, w.served = time.Now(), w.served || idle && ahead == 0
	if l.left == nil {
		l.left = make(chan struct{})
	}
	return ahead, l.left, nil
}

func (l *line) leave(w *waiter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiters = slices.DeleteFunc(l.waiters, w.is); l.left != nil {
		close(l.left)
		l.left = nil
	}
}

// turn answers when it is a client's turn to deploy, or after turnWait. The line only orders those who ask: admit decides who may deploy.
func (s *server) turn(ctx context.Context, r feature.Request) (project.Turn, error) {
	w := &waiter{stack: r.Ref, author: r.Author.String(), key: r.Query.Get("key")}
	waited, err := time.ParseDuration(r.Query.Get("waited"))
	if err != nil || w.key == "" {
		return project.Turn{}, errkind.Invalid(`want a word in "key", and a duration such as 90s in "waited"`)
	}
	if err := checkOptions(w.stack, project.Options{Key: w.key}); err != nil {
		return project.Turn{}, err
	}
	if r.Query.Has("leave") {
		s.line.leave(w)
		return project.Turn{}, nil
	}
	w.since = time.Now().Add(-waited)
	changes := s.Store.Watch(store.KindDocument)
	defer changes.Close()
	for enough := time.After(turnWait); ; changes.Take() {
		var turn project.Turn
		var left <-chan struct{}
		undecodable := s.Store.View(func(tx store.ReadTx) { turn, err = latestTurn(tx, w.stack) })
		err = cmp.Or(undecodable, err)
		if err == nil {
			turn.Ahead, left, err = s.line.ask(w, !turn.Busy)
		}
		if err != nil || turn.Come() || !r.Query.Has("wait") {
			return turn, err
		}
		select {
		case <-changes.C():
		case <-left:
		case <-enough:
			return turn, nil
		case <-ctx.Done():
			return project.Turn{}, ctx.Err()
		}
	}
}

// latestTurn refuses a locked stack: a lock says no, not later.
func latestTurn(tx store.ReadTx, name string) (turn project.Turn, _ error) {
	st := ledger.Stacks.Get(tx, name).Value
	if st.Lock != nil {
		return turn, errLocked(name, st.Lock)
	}
	if st.Latest() != 0 {
		turn.Latest = project.ID(name, st.Latest())
		turn.Busy = ledger.Active.Get(tx, turn.Latest).Version != 0
	}
	return turn, nil
}
