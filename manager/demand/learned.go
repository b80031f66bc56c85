package demand

import (
	"time"

	"skein/manager/api/route"
)

// This file estimates the demand under a learned limit. That limit keeps a queue of about 2 seconds inside the app, so the time at the
// task says nothing about the work, and long polls are among the counted requests. So these estimates go by numbers of requests.

const (
	// maxPageRequests is the most requests that follow a navigation. What exceeds it comes from tabs that are open already.
	maxPageRequests = 100
	// backlogTime is the mean time at the task from which page loads have waited behind a backlog. A limit never steers to so much.
	backlogTime = 5 * time.Second
)

// UnsentUnderLearnedLimit is Estimate.Unsent.
func UnsentUnderLearnedLimit(c route.Counters, queued int) float64 {
	return requestsPerPage(c) * pagesKeptOut(c.Lanes[route.LaneNavigation], queued)
}

// MultipleUnderLearnedLimit is Multiple. It is below 1 while the tasks work off a queue.
//
// With 10 of 30 page loads served, their 130 assets and 20 webhooks, 30 * 14 + 20 requests were wanted and 160 were served: 2.75.
func MultipleUnderLearnedLimit(c route.Counters) float64 {
	navigations := c.Lanes[route.LaneNavigation]
	if navigations.Completed == 0 {
		return 0
	}

	// Only page loads are held, so all other requests have reached a task.
	served := float64(navigations.Completed + c.Lanes[route.LaneSite].Arrivals + c.Lanes[route.LaneOther].Arrivals)
	missingPages := float64(navigations.Arrivals) - float64(navigations.Completed)
	wanted := served + missingPages*(1+requestsPerPage(c))
	return min(wanted/served, maxFactor)
}

func requestsPerPage(c route.Counters) float64 {
	pages := max(c.Lanes[route.LaneNavigation].Completed, 1)
	return min(float64(c.Lanes[route.LaneSite].Arrivals)/float64(pages), maxPageRequests)
}

// HasDrained reports whether the tasks have worked off the requests that they got before the limit began. Until then they complete next
// to no page load that had a place, and the demand looks many times larger than it is.
func HasDrained(c route.Counters) bool {
	atTasks := time.Duration(c.TaskMicros) * time.Microsecond
	return c.Completed > 0 && atTasks/time.Duration(c.Completed) < backlogTime
}
