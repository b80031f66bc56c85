package autoscale

import (
	"math/rand/v2"
	"slices"
	"time"

	"skein/manager/api/route"
)

// pageSite models visitors, the queue's lanes, and the workers that all replicas share. Half of a page's work is its HTML, and the
// rest is 20 assets and three API calls. The site's own requests always go first.
type pageSite struct {
	*world
	random   *rand.Rand
	pageWork time.Duration
	htmlOnly bool
	backend  int           // the shared workers
	coldFor  time.Duration // a new replica takes four times as long

	clock  time.Duration
	queues [route.LaneCount][]*pageRequest
	placed []*pageRequest // the first ones have the workers
	busy   map[string]int // places, by task
	whole  int            // pages that arrived in time
}

type pageVisit struct {
	began   time.Duration
	missing int // responses
}

type pageRequest struct {
	visit       *pageVisit
	lane        route.Lane
	task        string
	since, work time.Duration
}

const (
	placesPerTask = 4
	modelTick     = 10 * time.Millisecond
	pagePatience  = 12 * second
)

func newPageSite(w *world, seed uint64, backend int) *pageSite {
	return &pageSite{world: w, random: rand.New(rand.NewPCG(seed, 0)), pageWork: second, backend: backend, busy: map[string]int{}}
}

// visit sends visitors who would keep a number of workers busy. It returns how many workers' time went into whole pages.
func (s *pageSite) visit(workers float64, d time.Duration) float64 {
	s.whole = 0
	perTick := workers * float64(modelTick) / float64(s.pageWork)

	for range d / second {
		tasks := s.running("web")
		for range second / modelTick {
			s.clock += modelTick
			for at := s.random.ExpFloat64(); at < perTick; at += s.random.ExpFloat64() {
				s.send(&pageVisit{began: s.clock}, route.LaneNavigation, 1, s.pageWork/2)
			}
			s.work()
			s.dispatch(tasks)
		}

		queued := len(s.queues[route.LaneSite]) + len(s.queues[route.LaneNavigation])
		s.traffic.InFlight = queued + len(s.placed)
		s.traffic.QueueState = route.QueueState{Queued: queued, Occupied: len(s.placed), LimitedInFlight: s.traffic.InFlight}
		s.pass(second)
	}
	return float64(s.whole) * float64(s.pageWork) / float64(d)
}

// slowDown sends visitors at a steady rate, while the time of a page grows evenly. It calls eachSecond after every second.
func (s *pageSite) slowDown(perSecond float64, to, d time.Duration, eachSecond func()) {
	step := (to - s.pageWork) / (d / second)
	for range d / second {
		s.pageWork += step
		s.visit(perSecond*s.pageWork.Seconds(), second)
		eachSecond()
	}
}

func (s *pageSite) send(visit *pageVisit, lane route.Lane, requests int, work time.Duration) {
	if s.htmlOnly {
		work = s.pageWork
	}

	for range requests {
		varied := time.Duration(float64(work) * (0.5 + s.random.ExpFloat64()/2))
		s.queues[lane] = append(s.queues[lane], &pageRequest{visit: visit, lane: lane, since: s.clock, work: varied})
		visit.missing++
		s.traffic.Total.Arrivals++
		s.traffic.Total.LimitedArrivals++
		s.traffic.Total.Lanes[lane].Arrivals++
	}
}

func (s *pageSite) work() {
	for _, r := range s.placed[:min(len(s.placed), s.backend)] {
		r.work -= modelTick
		if r.work < modelTick/2 {
			s.complete(r)
		}
	}
	s.placed = slices.DeleteFunc(s.placed, func(r *pageRequest) bool { return r.task == "" })
}

func (s *pageSite) complete(r *pageRequest) {
	s.busy[r.task]--
	r.task = ""
	r.visit.missing--

	took := s.clock - r.since
	total := &s.traffic.Total
	total.Observe(200, took, false)
	total.Completed++
	total.TaskMicros += uint64(took.Microseconds())
	total.Lanes[r.lane].Completed++
	total.Lanes[r.lane].TaskMicros += uint64(took.Microseconds())

	switch {
	case s.clock-r.visit.began > pagePatience:
		total.GaveUp++
	case r.lane == route.LaneNavigation && !s.htmlOnly:
		s.send(r.visit, route.LaneSite, 20, 0) // a tick each
		s.send(r.visit, route.LaneSite, 3, (s.pageWork/2-20*modelTick)/3)
	case r.visit.missing == 0:
		s.whole++
	}
}

func (s *pageSite) dispatch(tasks []string) {
	for lane, queue := range s.queues {
		for len(queue) > 0 && s.clock-queue[0].since > queueSeconds*second {
			queue = queue[1:]
			s.traffic.Total.Shed++
			s.traffic.Total.Lanes[lane].Unplaced++
		}

		for _, task := range tasks {
			for len(queue) > 0 && s.busy[task] < placesPerTask {
				s.place(queue[0], task)
				queue = queue[1:]
			}
		}
		s.queues[lane] = queue
	}
}

func (s *pageSite) place(r *pageRequest, task string) {
	if time.Since(s.firstSeen[task]) < s.coldFor {
		r.work *= 4
	}

	r.task = task
	r.since = s.clock
	s.busy[task]++
	s.placed = append(s.placed, r)
}
