package deploy

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/feature/answers"
	"skein/manager/store"
	"skein/runtime/backoff"
)

const (
	queueTick     = 100 * time.Millisecond
	ticksInReport = int(route.ReportBusy / queueTick)
)

// queueingProxies have places and a queue, if the first route of the service web has max-concurrency or they have learned a limit.
// Unlike plain proxies, they count a request only when it ends.
type queueingProxies struct {
	*proxies
	visitors []client
	// workers is how many requests a task works on at once; 0: all. The others wait inside the app.
	workers    int
	workerFree map[string][]time.Time // by task
	learned    *learnedLimit          // nil: they learn none

	waiting, placed []*openRequest
	taken           map[placeKey]int
	unreported      map[uint64]route.Counters
}

type placeKey struct {
	task    string
	isExtra bool // the one for test requests
}

type openRequest struct {
	visit
	arrived, leaves time.Time
	revision        uint64   // that it has drawn
	status          chan int // of a test request
	isOver          bool     // for its client
	metLimit        bool     // a learned one, when it arrived

	place       placeKey
	isLimited   bool
	began, ends time.Time
	reply       reply
}

func (p *proxies) withQueue(workers int) *queueingProxies {
	q := &queueingProxies{
		proxies:    p,
		workers:    workers,
		workerFree: map[string][]time.Time{},
		taken:      map[placeKey]int{},
		unreported: map[uint64]route.Counters{},
	}
	p.answers = answers.Source{Traffic: p.traffic, Probe: q.probe}
	p.changeLeader(0)

	go func() {
		for tick := 1; backoff.Sleep(p.Context(), queueTick) == nil; tick++ {
			p.locked(func() {
				p.store.View(q.step)
				if tick%ticksInReport == 0 {
					q.report()
				}
			})
		}
	}()
	return q
}

func (q *queueingProxies) probe(ctx context.Context, _ *store.Node, to route.Route, revisions []uint64) diagnose.TestAnswer {
	var tasks []*store.Task
	q.store.View(func(tx store.ReadTx) { tasks, _ = partition(inRotation(tx, "shop_web"), revisions) })
	if len(tasks) == 0 {
		return diagnose.TestAnswer{}
	}

	r := newOpenRequest(visit{host: to.Host, path: to.Path, isTest: true}, 5*time.Second)
	r.revision = tasks[0].Revision
	r.status = make(chan int, 1)
	q.locked(func() { q.waiting = append(q.waiting, r) })

	select {
	case <-ctx.Done():
		return diagnose.TestAnswer{}
	case status := <-r.status:
		if status == route.ClientGone {
			status = 0
		}
		return diagnose.TestAnswer{Reached: true, Status: status}
	}
}

func newOpenRequest(v visit, patience time.Duration) *openRequest {
	return &openRequest{visit: v, arrived: time.Now(), leaves: time.Now().Add(patience)}
}

func (q *queueingProxies) step(tx store.ReadTx) {
	q.placed = slices.DeleteFunc(q.placed, q.endIfDue)

	tasks := inRotation(tx, "shop_web")
	if len(tasks) == 0 {
		return
	}

	var arrivals []*openRequest
	for _, c := range q.visitors {
		for range int(c.perSecond*queueTick.Seconds() + q.random.Float64()) {
			arrivals = append(arrivals, newOpenRequest(visit{host: "a.test", path: c.path}, c.patience))
		}
	}

	// Under overload, only the first requests of a tick get a place.
	for _, i := range q.random.Perm(len(arrivals)) {
		q.arrive(arrivals[i])
	}

	spec := tx.ServiceByName("shop_web").Spec
	to := route.OfSpec(spec)[0]
	if q.learned != nil {
		q.steer(route.MayLearnLimit(spec.Labels), tasks)
		to.QueueTimeout = cmp.Or(q.learned.queueTimeout(), to.QueueTimeout)
	}

	split := splitOf(tx, tasks[0].ServiceID)
	q.waiting = slices.DeleteFunc(q.waiting, func(r *openRequest) bool {
		q.drawVersion(r, tasks, split)
		return q.shedIfDue(r, to) || q.takePlace(tx, r, tasks, to)
	})
}

// drawVersion keeps the version of a request for as long as that gets clients.
func (q *queueingProxies) drawVersion(r *openRequest, tasks []*store.Task, split route.Split) {
	serves := slices.ContainsFunc(tasks, func(t *store.Task) bool { return t.Revision == r.revision })
	isRecalled := split.Percent == 0 && slices.Contains(split.Revisions, r.revision)
	if r.isTest || serves && !isRecalled {
		return
	}

	named, side := partition(tasks, split.Revisions)
	if len(side) == 0 || len(named) > 0 && q.random.IntN(100) < split.Percent {
		side = named
	}
	r.revision = side[q.random.IntN(len(side))].Revision
}

func (q *queueingProxies) shedIfDue(r *openRequest, to route.Route) bool {
	hasLeft := !time.Now().Before(r.leaves)
	switch {
	case hasLeft && r.isTest:
		r.status <- route.ClientGone
	case hasLeft:
		q.record(r, route.Counters{LeftQueue: 1})
	case !r.isTest && time.Since(r.arrived) > to.QueueTimeout:
		q.record(r, route.Counters{Shed: 1})
	default:
		return false
	}
	return true
}

func (q *queueingProxies) takePlace(tx store.ReadTx, r *openRequest, tasks []*store.Task, to route.Route) bool {
	var emptiest *store.Task
	for _, t := range tasks {
		if t.Revision == r.revision && (emptiest == nil || q.taken[placeKey{task: t.ID}] < q.taken[placeKey{task: emptiest.ID}]) {
			emptiest = t
		}
	}
	if emptiest == nil {
		return false
	}

	r.isLimited = to.MaxConcurrency > 0
	r.place = placeKey{task: emptiest.ID, isExtra: r.isTest && q.taken[placeKey{emptiest.ID, true}] == 0}
	if r.isLimited && q.taken[r.place] >= to.MaxConcurrency {
		return false
	}
	if r.metLimit {
		r.isLimited = true
		if !q.admits(emptiest.ID) {
			return false
		}
	}

	q.taken[r.place]++
	q.placed = append(q.placed, r)

	_, r.reply = q.serve(tx, []*store.Task{emptiest}, r.visit)
	r.began = time.Now()
	r.ends = q.occupyWorker(emptiest.ID, r.reply.took)
	if r.ends.Sub(r.began) > to.Timeout {
		r.ends = r.began.Add(to.Timeout)
		r.reply.status = http.StatusGatewayTimeout
	}
	return true
}

// occupyWorker returns when a task will have done some more work.
func (q *queueingProxies) occupyWorker(task string, work time.Duration) time.Time {
	if q.workers == 0 {
		return time.Now().Add(work)
	}
	if q.workerFree[task] == nil {
		q.workerFree[task] = slices.Repeat([]time.Time{time.Now()}, q.workers)
	}

	free := q.workerFree[task]
	slices.SortFunc(free, time.Time.Compare)
	free[0] = time.Now().Add(max(0, time.Until(free[0])) + work)
	return free[0]
}

// endIfDue keeps the place of a request whose client has left.
func (q *queueingProxies) endIfDue(r *openRequest) bool {
	if !time.Now().Before(r.leaves) {
		q.endForClient(r, route.ClientGone)
	}
	if time.Now().Before(r.ends) {
		return false
	}

	q.endForClient(r, r.reply.status)
	q.taken[r.place]--
	if r.isLimited && !r.isTest && r.reply.status != http.StatusGatewayTimeout {
		q.record(r, route.Counters{Completed: 1, TaskMicros: uint64(time.Since(r.began).Microseconds())})
	}
	return true
}

func (q *queueingProxies) endForClient(r *openRequest, status int) {
	if r.isOver {
		return
	}
	r.isOver = true

	if r.isTest {
		r.status <- status
		return
	}

	var attempt route.Counters
	attempt.Observe(status, time.Since(r.began), r.path == "/")
	q.record(r, attempt)
	q.followPage(r, status)
}

func (q *queueingProxies) record(r *openRequest, c route.Counters) {
	if r.metLimit {
		c.Lanes[route.LaneNavigation] = route.LaneCounters{Unplaced: c.Unplaced(), Completed: c.Completed, TaskMicros: c.TaskMicros}
	}
	q.unreported[r.revision] = q.unreported[r.revision].Add(c)
}

func (q *queueingProxies) report() {
	for revision, c := range q.unreported {
		q.counted.Revisions[revision] = q.counted.Revisions[revision].Add(c)
		q.counted.Total = q.counted.Total.Add(c)
	}
	clear(q.unreported)
	if q.learned != nil {
		q.moveEarlier()
	}

	q.counted.Queued = len(q.waiting)
}
