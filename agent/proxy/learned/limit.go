// Package learned limits the page loads of a service that has no limit, for as long as it is overloaded. It knows no HTTP, and reads no
// clock.
//
// It goes by the fastest response of each moment. A slow page or a slow outside API delays some responses. Only a queue inside the app
// delays all of them, and by more each second.
//
// The constants were tuned together, on cases like those of simulation_test.go. Most changes that help one case hurt another.
package learned

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// LongestPlace is the time after which a request loses its place, so that a page which hangs cannot block all others. Its call must
	// go on: only the response shows how long the app takes.
	LongestPlace = 5 * time.Second
	// QueueTimeout is how long a request waits for a place once the limit sheds. It is short, since the app keeps a queue of its own.
	QueueTimeout = 2 * time.Second

	// late is the time of the fastest response beyond which the app may have a queue.
	late = 2 * time.Second
	// idleAfter ends a limit for which nobody has waited.
	idleAfter = 30 * time.Second
	// many requests are no accident.
	many = 10
)

// Side is a group of tasks that all get the same number of places.
type Side int

// A new version may be much slower or faster than the old one, so the two cannot share a number.
const (
	Established Side = iota
	OnTrial          // of a canary or an update

	sideCount = 2
)

// Result is how a request's wait for a task has ended.
type Result int

// The results.
const (
	// Served is a response with the page.
	Served Result = iota
	// NoPage is any other response. A redirect or an error often skips the work for which pages queue, so its time says nothing.
	NoPage
	// GaveUp means that the visitor has left, or that the route's timeout has passed.
	GaveUp
	// Failed means that the task has refused or broken the connection.
	Failed
)

// Request is a page load from its arrival to its departure.
type Request struct {
	NeedsPlace bool // it has arrived under a limit
	IsHeavy    bool // its client has many others open

	client clientKey
}

// Attempt is a request at one task.
type Attempt struct {
	Request
	Side     Side
	HadPlace bool
	Began    time.Time // when it was sent to the task
	Result   Result
}

// Limit belongs to one service on one node. It is safe for concurrent use.
type Limit struct {
	// places are those of each task, by side. Both are 0 while there is no limit. They are written under mu.
	places [sideCount]atomic.Int64

	mu       sync.Mutex
	clients  clients
	arrivals arrivals
	proof    proof    // is gathered while there is no limit
	episode  *episode // nil: there is no limit
}

// episode is the time from a proof to the end of its limit.
type episode struct {
	began         time.Time
	provenFastest time.Duration // the fastest response at the end of the proof
	sides         [sideCount]steering

	leavers int // visitors who have waited in vain
	noPages int // responses since the last page
}

// New returns a Limit that holds nobody. The usual rate of arrivals counts from now, so the first visitors after a quiet time are a spike.
func New(now time.Time) *Limit {
	return &Limit{arrivals: arrivals{since: now, last: now}}
}

// Places returns those of each task on a side, or 0 if there is no limit. It takes no lock.
func (l *Limit) Places(side Side) int { return int(l.places[side].Load()) }

// Holds reports whether there is a limit. Unlike Places, it notices that one has run out, even if no page is loaded any more.
func (l *Limit) Holds(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.endIfIdle(now)
	return l.episode != nil
}

// Arrive must be followed by one call of Depart.
func (l *Limit) Arrive(now time.Time, client netip.Addr) Request {
	key := keyOf(client)

	l.mu.Lock()
	defer l.mu.Unlock()

	l.arrivals.add(now)
	l.endIfIdle(now)
	if l.episode == nil {
		l.proof.addArrival()
	}

	isHeavy := l.clients.add(key)
	return Request{NeedsPlace: l.episode != nil, IsHeavy: isHeavy, client: key}
}

// Depart ends a request. If its visitor has left without a response, inVain is the time in the queue and at tasks, and else 0.
func (l *Limit) Depart(r Request, inVain time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.clients.remove(r.client)
	if l.episode != nil && inVain > late {
		l.episode.leavers++
	}
}

// Sheds reports whether a request is refused after QueueTimeout. Until visitors give up, a wait in the queue is no worse than one in the
// app, and a burst of patient clients loses nothing.
func (l *Limit) Sheds() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.episode != nil && l.episode.leavers >= many
}

// Waited is for a request that has just spent time in the queue, whether or not it has got a place.
func (l *Limit) Waited(now time.Time, side Side) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.episode != nil {
		l.episode.sides[side].lastWaited = now
	}
}

// Observe takes in an attempt that has just ended. It reports whether the places have changed, so that waiting requests should try again.
func (l *Limit) Observe(now time.Time, a Attempt) (hasChanged bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	switch {
	case l.episode == nil && a.HadPlace:
		return false // It is left over from a limit that has ended.
	case l.episode == nil:
		if !l.proof.add(now, a, &l.arrivals) {
			return false
		}
		l.begin(now)
	case a.HadPlace:
		if isUseless := l.episode.addPlaced(now, a); isUseless {
			l.episode = nil
		}
	case l.episode.isRefutedBy(now, a):
		l.episode = nil
	}
	return l.publish()
}

func (l *Limit) begin(now time.Time) {
	l.episode = &episode{began: now, provenFastest: l.proof.lastFastest}
	for side := range l.episode.sides {
		l.episode.sides[side] = newSteering(now)
	}
	l.proof = proof{}
}

func (l *Limit) endIfIdle(now time.Time) {
	if l.episode == nil {
		return
	}

	for side := range l.episode.sides {
		if now.Sub(l.episode.sides[side].lastWaited) <= idleAfter {
			return
		}
	}
	l.episode = nil
	l.publish()
}

// publish brings l.places up to date, and reports whether they have changed.
func (l *Limit) publish() (hasChanged bool) {
	for side := range l.places {
		var places int64
		if l.episode != nil {
			places = int64(l.episode.sides[side].places)
		}
		if l.places[side].Swap(places) != places {
			hasChanged = true
		}
	}
	return hasChanged
}

// isRefutedBy is for a request from before the limit. It was sent after those of the proof, so in a queue it would have waited longer
// than they did. If it has waited less, the app was only slow for a moment.
func (e *episode) isRefutedBy(now time.Time, a Attempt) bool {
	return a.Result == Served && now.Sub(a.Began) < e.provenFastest*9/10
}

// addPlaced takes in an attempt that had a place, and reports whether the limit cannot help.
func (e *episode) addPlaced(now time.Time, a Attempt) (isUseless bool) {
	switch a.Result {
	case Served:
		e.noPages = 0
		return e.addPage(now, a)
	case NoPage:
		// A service that only redirects, or only fails, gives nothing to steer by. It would keep its single place for good.
		e.noPages++
		hasPages := e.sides[Established].servesPages(now) || e.sides[OnTrial].servesPages(now)
		return e.noPages >= 3*many && !hasPages && now.Sub(e.began) > idleAfter
	}
	return false
}

func (e *episode) addPage(now time.Time, a Attempt) (isUseless bool) {
	own, other := &e.sides[Established], &e.sides[OnTrial]
	if a.Side == OnTrial {
		own, other = other, own
	}

	isSlowByItself := own.addPage(now, a.Began)
	if other.servesPages(now) {
		return false // That side still needs its limit, however slow this one is.
	}

	// When an update begins or ends, tasks appear on the side that has been unused. With one place they would idle for many rounds.
	other.follow(now, own)
	return isSlowByItself
}
