package route

// Lane is a class of requests in the queue of a route with max-concurrency.
type Lane int

// The lanes. Reports list them in this order.
const (
	// LaneSite has the requests of the site's own pages: assets, API calls and submitted forms.
	LaneSite Lane = iota
	// LaneNavigation has the GET requests with which a browser opens a page.
	LaneNavigation
	// LaneOther has the rest, such as webhooks, mobile apps and crawlers.
	LaneOther

	// LaneCount is the number of lanes.
	LaneCount = 3
)

// LaneCounters count the requests of one lane, as the fields of Counters do for all.
type LaneCounters struct {
	Arrivals   uint64 `json:",omitempty"`
	Unplaced   uint64 `json:",omitempty"` // shed, or left the queue
	Completed  uint64 `json:",omitempty"`
	TaskMicros uint64 `json:",omitempty"`
}

// Lanes has the counters of each Lane.
type Lanes [LaneCount]LaneCounters

// Add returns the sum.
func (l Lanes) Add(more Lanes) Lanes {
	for lane, counted := range more {
		l[lane].Arrivals += counted.Arrivals
		l[lane].Unplaced += counted.Unplaced
		l[lane].Completed += counted.Completed
		l[lane].TaskMicros += counted.TaskMicros
	}
	return l
}

// Sub returns what was counted since an earlier reading; nothing where that is higher.
func (l Lanes) Sub(earlier Lanes) Lanes {
	for lane, counted := range earlier {
		l[lane].Arrivals -= min(l[lane].Arrivals, counted.Arrivals)
		l[lane].Unplaced -= min(l[lane].Unplaced, counted.Unplaced)
		l[lane].Completed -= min(l[lane].Completed, counted.Completed)
		l[lane].TaskMicros -= min(l[lane].TaskMicros, counted.TaskMicros)
	}
	return l
}
