package route

import (
	"math"
	"net/http"
	"time"
)

// Histogram counts latencies. Bucket i ends at Bound(i); the last one has no end.
type Histogram [40]uint64

const firstBound = 250 * time.Microsecond

// Bound is the upper end of a bucket. It doubles with every second one.
func Bound(bucket int) time.Duration {
	return time.Duration(float64(firstBound) * math.Exp2(float64(bucket)/2))
}

// Observe counts one latency.
func (h *Histogram) Observe(d time.Duration) {
	h[min(len(h)-1, int(math.Ceil(2*math.Log2(float64(max(d, firstBound))/float64(firstBound)))))]++
}

// Quantile estimates the latency that the share q (0 to 1) of all did not exceed; 0 if there are none.
func (h Histogram) Quantile(q float64) time.Duration {
	var rank float64
	for _, n := range h {
		rank += float64(n)
	}
	rank *= q
	var low time.Duration
	for i, n := range h {
		if n > 0 && rank <= float64(n) {
			return low + time.Duration(float64(Bound(i)-low)*rank/float64(n))
		}
		rank, low = rank-float64(n), Bound(i)
	}
	return 0
}

// Counters count attempts: a request that is sent to a second task counts twice.
type Counters struct {
	Requests uint64
	Errors   uint64    // status 500 or above, a gRPC status that blames the server, no answer, or a body that the task broke off
	Statuses Statuses  `json:",omitzero"`
	Latency  Histogram // until the header of the response, without the wait for a task

	Redirects uint64 `json:",omitempty"`
	GaveUp    uint64 `json:",omitempty"` // clients that waited and left without an answer
	// The front page is the route's own path. These count its answers with a status below 300, and with 404.
	FrontServed, FrontMissing uint64 `json:",omitempty"`

	// With max-concurrency, these requests drew the revision and got no place. They are no attempts, so nothing above counts them.
	Shed      uint64 `json:",omitempty"` // with 503
	LeftQueue uint64 `json:",omitempty"`
	// Completed requests had a place and got a response, even if their clients had left. TaskMicros is the sum of their times at the task.
	Completed, TaskMicros uint64 `json:",omitempty"`

	// Arrivals are only in Traffic.Total. They count each request for a task once, when it comes; LimitedArrivals those with max-concurrency.
	Arrivals, LimitedArrivals uint64 `json:",omitempty"`
	// Lanes are only in Traffic.Total too: the site's own requests, navigations, and the rest. Nodes below feature level 13 count none.
	Lanes Lanes `json:",omitzero"`
}

// Unplaced counts the requests that were shed, or whose clients left the queue.
func (c Counters) Unplaced() uint64 { return c.Shed + c.LeftQueue }

// Observe counts one attempt.
func (c *Counters) Observe(status int, latency time.Duration, frontPage bool) {
	c.Requests++
	c.Latency.Observe(latency)
	c.Statuses.Observe(status)
	switch {
	case status >= http.StatusInternalServerError:
		c.Errors++
	case gaveUp(status, latency):
		c.GaveUp++
	case status/100 == 3 && status != http.StatusNotModified:
		c.Redirects++
	case frontPage && status < http.StatusMultipleChoices:
		c.FrontServed++
	case frontPage && status == http.StatusNotFound:
		c.FrontMissing++
	}
}

// Add returns the sum.
func (c Counters) Add(d Counters) Counters {
	c.Requests += d.Requests
	c.Errors += d.Errors
	c.GaveUp += d.GaveUp
	c.Redirects += d.Redirects
	c.FrontServed += d.FrontServed
	c.FrontMissing += d.FrontMissing
	c.Shed += d.Shed
	c.LeftQueue += d.LeftQueue
	c.Completed += d.Completed
	c.TaskMicros += d.TaskMicros
	c.Arrivals += d.Arrivals
	c.LimitedArrivals += d.LimitedArrivals
	c.Lanes = c.Lanes.Add(d.Lanes)
	for i, n := range d.Statuses {
		c.Statuses[i] += n
	}
	for i, n := range d.Latency {
		c.Latency[i] += n
	}
	return c
}

// Sub returns what was counted since an earlier reading; nothing where that is higher.
func (c Counters) Sub(earlier Counters) Counters {
	c.Requests -= min(c.Requests, earlier.Requests)
	c.Errors -= min(c.Errors, earlier.Errors)
	c.GaveUp -= min(c.GaveUp, earlier.GaveUp)
	c.Redirects -= min(c.Redirects, earlier.Redirects)
	c.FrontServed -= min(c.FrontServed, earlier.FrontServed)
	c.FrontMissing -= min(c.FrontMissing, earlier.FrontMissing)
	c.Shed -= min(c.Shed, earlier.Shed)
	c.LeftQueue -= min(c.LeftQueue, earlier.LeftQueue)
	c.Completed -= min(c.Completed, earlier.Completed)
	c.TaskMicros -= min(c.TaskMicros, earlier.TaskMicros)
	c.Arrivals -= min(c.Arrivals, earlier.Arrivals)
	c.LimitedArrivals -= min(c.LimitedArrivals, earlier.LimitedArrivals)
	c.Lanes = c.Lanes.Sub(earlier.Lanes)
	for i, n := range earlier.Statuses {
		c.Statuses[i] -= min(c.Statuses[i], n)
	}
	for i, n := range earlier.Latency {
		c.Latency[i] -= min(c.Latency[i], n)
	}
	return c
}

// Traffic is what all proxies saw of a service. It is about a second old.
type Traffic struct {
	Since     time.Time // when the leader began to count
	Complete  bool      // every ready node with a proxy has reported lately: without it, no requests may mean no data
	Total     Counters
	Revisions map[uint64]Counters // by the revision of the task, while the service keeps it; 0: requests that found no task
	InFlight  int                 // open WebSockets and held requests included
	Held      int                 // requests that wait for a task
	QueueState

	// Earlier is Revisions as it was some seconds ago, or on a quiet site some requests ago. It is shared, and must not be changed.
	Earlier   map[uint64]Counters `json:"-"`
	EarlierAt time.Time           `json:"-"`
	// Failures are the latest examples, the oldest first. They are shared too.
	Failures []Failure `json:"-"`
	// Silence is the age of the oldest among the last reports of the ready nodes. Any of them may have been dead for so long.
	Silence time.Duration `json:"-"`
}

// QueueState counts the open requests of routes with max-concurrency. They are a part of InFlight.
type QueueState struct {
	Queued          int `json:",omitempty"` // wait for a place
	Occupied        int `json:",omitempty"` // have one
	OpenBodies      int `json:",omitempty"` // have none, while their task sends a body of unknown length that is not endless
	LimitedInFlight int `json:",omitempty"` // all of them, also those that are held or past the header of their response
}

// How often a node reports while routes exist.
const (
	ReportBusy = time.Second
	ReportIdle = 5 * time.Second
)

// Report is what a proxy tells the leader.
type Report struct {
	Services map[string]ServiceReport `json:",omitempty"` // by id; idle ones are left out
	Problems []string                 `json:",omitempty"` // ports that it cannot have
	Domains  []string                 `json:",omitempty"` // that the app of AnyHost wants, and that have no certificate
	CutOff   bool                     `json:",omitempty"` // it reaches no other node, and a route has all its tasks there
	Retiring bool                     `json:",omitempty"` // its machine shuts down, or its disk hangs
	// Visited are hosts of routes for which a client has begun a TLS handshake, and which have no valid certificate.
	Visited []string `json:",omitempty"`
}

// ServiceReport has the counts since the last report, and the requests that are open.
type ServiceReport struct {
	Revisions      map[uint64]Counters
	InFlight, Held int
	Ejected        []Ejection `json:",omitempty"`
	Failures       []Failure  `json:",omitempty"`

	// AwaitsDrain says that a client's request is held for the successor of a draining task.
	AwaitsDrain bool `json:",omitempty"`

	Arrivals, LimitedArrivals uint64 `json:",omitempty"`
	Lanes                     Lanes  `json:",omitzero"`
	QueueState
}
