// Package demand estimates what visitors ask of a service behind a queue, for those who scale, judge or explain it.
//
// Counting requests is not enough. Under overload the queue refuses navigations, and a refused visitor never requests the rest of the
// page. At three times the capacity, 26 requests may arrive for 24 that are completed.
package demand

import (
	"math"

	"skein/manager/api/route"
)

const (
	// fewestRefused navigations are no accident.
	fewestRefused = 3
	// maxFactor bounds how many visitors are assumed for each one that was served.
	maxFactor = 10
	// maxPageWork is the most work that follows a navigation, as a multiple of its own. It is the ratio of the lanes' weights: the
	// navigations of heavier pages do not queue. So what exceeds it comes from tabs that are open already.
	maxPageWork = 8
	// advisedLoad is the share of their capacity at which the advised replicas would run.
	advisedLoad = 0.8
)

// Estimate is the demand within the span of some counters.
type Estimate struct {
	// Work is the seconds that the tasks would have spent if every visitor had been served.
	Work float64
	// Unsent is the requests that visitors would have added if their navigations had been served.
	Unsent float64
}

// Of estimates the demand behind a written limit from the counts of a span, and the requests that were queued at its end.
func Of(c route.Counters, queued int) Estimate {
	times := TimesOf(c)
	unsent := unsentRequests(c, queued, times)

	work := unsent * times[route.LaneSite]
	for lane, counted := range c.Lanes {
		work += float64(counted.Arrivals) * times[lane]
	}
	return Estimate{Work: work, Unsent: unsent}
}

func unsentRequests(c route.Counters, queued int, times Times) float64 {
	site := c.Lanes[route.LaneSite]
	navigations := c.Lanes[route.LaneNavigation]

	unsentPages := pagesKeptOut(navigations, queued)
	if unsentPages == 0 || site.TaskMicros == 0 {
		return 0
	}

	perPage := float64(site.Completed) / float64(navigations.Completed)
	return unsentPages * min(perPage, maxPageWork*times[route.LaneNavigation]/times[route.LaneSite])
}

// pagesKeptOut returns 0 if they are too few to tell, or if no page was served.
func pagesKeptOut(navigations route.LaneCounters, queued int) float64 {
	served := float64(navigations.Completed)

	// A navigation that is still at a task, or has failed there, was not kept out.
	keptOut := min(float64(navigations.Arrivals)-served, float64(navigations.Unplaced)+float64(queued))
	if keptOut < fewestRefused {
		return 0
	}
	return min(keptOut, (maxFactor-1)*served)
}

// Times has the mean seconds at the task for each lane.
type Times [route.LaneCount]float64

// TimesOf gives a lane that has completed nothing the mean of all requests.
func TimesOf(c route.Counters) (times Times) {
	for lane, counted := range c.Lanes {
		if counted.Completed == 0 {
			counted = route.LaneCounters{Completed: max(c.Completed, 1), TaskMicros: c.TaskMicros}
		}
		times[lane] = float64(counted.TaskMicros) / 1e6 / float64(counted.Completed)
	}
	return times
}

// Completed returns the seconds of work that the responses in c are worth at these times. That makes two spans comparable, although
// requests have waited inside the app in one of them.
func (t Times) Completed(c route.Counters) (work float64) {
	for lane, counted := range c.Lanes {
		work += float64(counted.Completed) * t[lane]
	}
	return work
}

// Multiple returns the demand as a multiple of the completed work, or 0 if there is none.
func Multiple(c route.Counters, queued int) float64 {
	if c.TaskMicros == 0 {
		return 0
	}
	return Of(c, queued).Work / (float64(c.TaskMicros) / 1e6)
}

// Replicas returns how many would carry a multiple of what the running ones complete, with some headroom. It is at least one more.
func Replicas(running int, multiple float64) int {
	growth := min(multiple/advisedLoad, maxFactor)
	return max(running+1, int(math.Ceil(float64(running)*growth)))
}

// Loss says how many requests of a kind were shed or left the queue.
type Loss struct {
	Lost, All uint64
	Noun      string // names the kind in a message
}

// LossOf returns the loss among navigations if there are at least fewest and their share is higher, and else that among all requests.
// A third of the visitors can be 2 % of the requests.
func LossOf(c route.Counters, fewest uint64) Loss {
	navigations := c.Lanes[route.LaneNavigation]
	pages := Loss{Lost: navigations.Unplaced, All: navigations.Unplaced + navigations.Completed, Noun: "page loads"}
	requests := Loss{Lost: c.Unplaced(), All: c.Unplaced() + c.Requests, Noun: "requests"}

	if pages.Lost >= fewest && pages.Lost*requests.All > requests.Lost*pages.All {
		return pages
	}
	return requests
}
