package learned

import (
	"container/heap"
	"math"
	"math/rand/v2"
	"net/netip"
	"time"
)

// This file has a model of proxies before an app, in virtual time. Only the Limit is the product's. Times are seconds.
// It leaves out connections, retries and health checks.

// Those of the real proxy.
const (
	routeTimeout = 60
	maxWaiting   = 1024
	laneMemory   = 10
)

// The lanes of page loads, and their weights.
const peopleLane, heavyLane = 0, 1

var laneWeights = [2]float64{peopleLane: 8, heavyLane: 1}

type event struct {
	at    float64
	order int
	do    func()
}

// events is a heap. Push and Pop do not pass values, which would cost an allocation each.
type events []event

func (e events) Len() int      { return len(e) }
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e events) Less(i, j int) bool {
	return e[i].at < e[j].at || e[i].at == e[j].at && e[i].order < e[j].order
}
func (e *events) Push(any) {}
func (e *events) Pop() any {
	*e = (*e)[:len(*e)-1]
	return nil
}

type world struct {
	now       float64
	pending   events
	scheduled int

	seed, streams uint64

	nodes        []*node
	tasks        []*task
	stalledUntil float64

	served map[string][]float64 // when each visit began that succeeded, by class of client
}

func newWorld(seed uint64, nodes int, learns bool) *world {
	w := &world{seed: seed, served: map[string][]float64{}}
	for i := range nodes {
		n := &node{world: w, index: i}
		if learns {
			n.limit = New(w.clock())
		}
		w.nodes = append(w.nodes, n)
	}
	return w
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func timeAt(s float64) time.Time { return time.Unix(1e9, 0).Add(seconds(s)) }

func (w *world) clock() time.Time { return timeAt(w.now) }

func (w *world) after(delay float64, do func()) {
	w.scheduled++
	w.pending = append(w.pending, event{at: w.now + delay, order: w.scheduled, do: do})
	heap.Fix(&w.pending, len(w.pending)-1)
}

func (w *world) runUntil(end float64) {
	for len(w.pending) > 0 && w.pending[0].at < end {
		next := w.pending[0]
		heap.Pop(&w.pending)

		w.now = next.at
		next.do()
	}
}

// newRandom returns a stream of its own, so that the same visitors come with and without a limit.
func (w *world) newRandom() *rand.Rand {
	w.streams++
	return rand.New(rand.NewPCG(w.seed, w.streams))
}

// The app.

// cost is what a request takes: first seconds of a worker, then seconds that need none.
type cost struct{ work, delay float64 }

// task serves first come, first served, and goes on working for clients that have left.
type task struct {
	idleWorkers int
	backlog     []*call
	slowness    func(now float64) float64

	side        Side
	isReady     bool
	open, taken []int // by node
}

func (w *world) addTask(workers int) *task {
	t := &task{idleWorkers: workers, slowness: steady(1), isReady: true, open: make([]int, len(w.nodes)), taken: make([]int, len(w.nodes))}
	w.tasks = append(w.tasks, t)

	for _, n := range w.nodes {
		w.after(0, n.dispatch)
	}
	return t
}

// afterInApp is later than after, if the app stalls.
func (w *world) afterInApp(delay float64, do func()) {
	w.after(delay, func() {
		if w.now < w.stalledUntil {
			w.after(w.stalledUntil-w.now, do)
			return
		}
		do()
	})
}

func (w *world) serve(c *call) {
	if c.work == 0 {
		w.afterInApp(c.delay, c.respond)
		return
	}

	c.task.backlog = append(c.task.backlog, c)
	w.employWorkers(c.task)
}

func (w *world) employWorkers(t *task) {
	for t.idleWorkers > 0 && len(t.backlog) > 0 {
		c := t.backlog[0]
		t.backlog = t.backlog[1:]
		t.idleWorkers--

		w.afterInApp(c.work*t.slowness(w.now), func() {
			t.idleWorkers++
			w.employWorkers(t)
			if c.delay == 0 {
				c.respond()
			} else {
				w.afterInApp(c.delay, c.respond)
			}
		})
	}
}

// The proxy.

type request struct {
	cost
	isPageLoad bool
	isNoPage   bool // the app responds with a redirect or an error
	client     netip.Addr
	done       func(ok bool)

	node      *node
	arrived   float64
	side      Side
	watched   Request
	isWaiting bool
	hasEnded  bool
	call      *call
}

func (r *request) isWatched() bool { return r.isPageLoad && r.node.limit != nil }

func (r *request) lane() *lane {
	if r.watched.IsHeavy {
		return &r.node.lanes[heavyLane]
	}
	return &r.node.lanes[peopleLane]
}

type lane struct {
	waiting  [sideCount][]*request // also some that have stopped waiting
	length   int
	occupied int

	used, usedAt float64 // the time for which it has lately held places
}

func (l *lane) occupy(now float64, places int) {
	kept := math.Exp(-(now - l.usedAt) / laneMemory)
	l.used = l.used*kept + float64(l.occupied)*laneMemory*(1-kept)
	l.usedAt = now
	l.occupied += places
}

// first returns nil if nobody waits for that side.
func (l *lane) first(side Side) *request {
	for len(l.waiting[side]) > 0 {
		if r := l.waiting[side][0]; r.isWaiting {
			return r
		}
		l.waiting[side] = l.waiting[side][1:]
	}
	return nil
}

type node struct {
	*world
	index       int
	limit       *Limit // nil: it learns none
	lanes       [2]lane
	draws, turn int
}

// drawSide gives each ready task its turn.
func (n *node) drawSide() Side {
	for range n.tasks {
		n.draws++
		if t := n.tasks[n.draws%len(n.tasks)]; t.isReady {
			return t.side
		}
	}
	return Established
}

// leastBusy returns a task of the side that has room, or nil. With 0 places, every task has room.
func (n *node) leastBusy(side Side, places int) (best *task) {
	n.turn++
	for i := range n.tasks {
		t := n.tasks[(i+n.turn)%len(n.tasks)]
		hasRoom := places == 0 || t.taken[n.index] < places
		if t.isReady && t.side == side && hasRoom && (best == nil || t.open[n.index] < best.open[n.index]) {
			best = t
		}
	}
	return best
}

func (n *node) arrive(r *request) {
	r.node = n
	r.arrived = n.now
	r.side = n.drawSide()
	if r.isWatched() {
		r.watched = n.limit.Arrive(n.clock(), r.client)
	}

	switch {
	case !r.watched.NeedsPlace:
		n.send(r, n.leastBusy(r.side, 0), false)
	case r.lane().length >= maxWaiting:
		n.limit.Waited(n.clock(), r.side)
		r.end(false, 0)
	default:
		n.lineUp(r)
		n.dispatch()
		n.awaitPlace(r)
	}
}

func (n *node) lineUp(r *request) {
	l := r.lane()
	l.waiting[r.side] = append(l.waiting[r.side], r)
	l.length++
	r.isWaiting = true
}

func (n *node) stopWaiting(r *request) {
	r.lane().length--
	r.isWaiting = false
	if n.now > r.arrived {
		n.limit.Waited(n.clock(), r.side)
	}
}

func (n *node) awaitPlace(r *request) {
	if !r.isWaiting {
		return
	}

	n.after(QueueTimeout.Seconds(), func() {
		switch {
		case !r.isWaiting:
		case n.limit.Sheds() || n.now-r.arrived >= routeTimeout:
			n.stopWaiting(r)
			r.end(false, 0)
		default:
			n.limit.Waited(n.clock(), r.side)
			n.awaitPlace(r)
		}
	})
}

// nextInTurn returns the first request of the lane that has had the least time for its weight, or nil.
func (n *node) nextInTurn(side Side) (next *request) {
	least := math.Inf(1)
	for i := range n.lanes {
		l := &n.lanes[i]
		if r := l.first(side); r != nil {
			l.occupy(n.now, 0)
			if share := l.used / laneWeights[i]; share < least {
				next, least = r, share
			}
		}
	}
	return next
}

func (n *node) dispatch() {
	for side := range Side(sideCount) {
		for r := n.nextInTurn(side); r != nil; r = n.nextInTurn(side) {
			places := n.limit.Places(side)
			t := n.leastBusy(side, places)
			if t == nil {
				break
			}

			n.stopWaiting(r)
			n.send(r, t, places > 0)
		}
	}
}

// call is a request at a task.
type call struct {
	*request
	task               *task
	began              float64
	hadPlace, hasPlace bool
	isClosed           bool
}

func (n *node) send(r *request, t *task, hasPlace bool) {
	c := &call{request: r, task: t, began: n.now, hadPlace: hasPlace, hasPlace: hasPlace}
	r.call = c
	t.open[n.index]++

	if hasPlace {
		t.taken[n.index]++
		r.lane().occupy(n.now, 1)
		n.after(LongestPlace.Seconds(), c.freePlace)
		n.after(routeTimeout, func() {
			c.close(GaveUp)
			r.end(false, 0)
		})
	}
	n.serve(c)
}

func (c *call) freePlace() {
	if !c.hasPlace {
		return
	}

	c.hasPlace = false
	c.task.taken[c.node.index]--
	c.lane().occupy(c.node.now, -1)
	c.node.dispatch()
}

func (c *call) close(result Result) {
	if c.isClosed {
		return
	}
	n := c.node
	c.isClosed = true
	c.task.open[n.index]--

	ended := Attempt{Request: c.watched, Side: c.side, HadPlace: c.hadPlace, Began: timeAt(c.began), Result: result}
	if c.isWatched() && n.limit.Observe(n.clock(), ended) {
		n.dispatch()
	}
	c.freePlace()
}

func (c *call) respond() {
	if c.isNoPage {
		c.close(NoPage)
	} else {
		c.close(Served)
	}
	c.end(true, 0)
}

func (r *request) end(ok bool, inVain float64) {
	if r.hasEnded {
		return
	}

	r.hasEnded = true
	if r.isWatched() {
		r.node.limit.Depart(r.watched, seconds(inVain))
	}
	r.done(ok)
}

// leave is the client's. A call with a place goes on.
func (r *request) leave() {
	switch {
	case r.hasEnded:
		return
	case r.isWaiting:
		r.node.stopWaiting(r)
	case !r.call.hadPlace:
		r.call.close(GaveUp)
	}
	r.end(false, r.node.now-r.arrived)
}
