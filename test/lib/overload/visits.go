package overload

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Visit is the outcome of one request. That of a whole page is its first failure, if it has one.
type Visit struct {
	Sent time.Duration // since the first visitor
	lag  time.Duration // behind the schedule
	Took time.Duration
	Err  error // if there was no complete response

	IsAdmitted  bool // the HTML of a page began with status 200, whatever became of the rest
	IsCancelled bool // a Waiter has left as it had planned

	Status     int
	RetryAfter string
	Task       string // its hostname
	Open       int    // the pages that the process had open when this one arrived, itself included
	body       string
}

// IsServed reports whether the visitor got the page.
func (v Visit) IsServed() bool { return v.Status == http.StatusOK }

// IsShed reports whether the visitor was told to come back later.
func (v Visit) IsShed() bool { return v.Status == http.StatusServiceUnavailable && v.RetryAfter != "" }

// Ended is counted from the first visitor.
func (v Visit) Ended() time.Duration { return v.Sent + v.Took }

// String describes a visit for a report.
func (v Visit) String() string {
	outcome := fmt.Sprint(v.Status, " ", strings.TrimSpace(v.body))
	if v.Err != nil {
		outcome = v.Err.Error()
	}
	return fmt.Sprintf("from %.1f to %.1f s, %s", v.Sent.Seconds(), v.Ended().Seconds(), outcome)
}

// Visits are in the order in which they ended.
type Visits []Visit

// Count returns the number of visits that match.
func (visits Visits) Count(matches func(Visit) bool) int {
	count := 0
	for _, v := range visits {
		if matches(v) {
			count++
		}
	}
	return count
}

// SentBetween returns the visits that began in a period.
func (visits Visits) SentBetween(from, to time.Duration) Visits {
	return slices.DeleteFunc(slices.Clone(visits), func(v Visit) bool { return v.Sent < from || v.Sent >= to })
}

// ServedPerSecond counts the visits that ended well in a period.
func (visits Visits) ServedPerSecond(from, to time.Duration) float64 {
	served := visits.Count(func(v Visit) bool { return v.IsServed() && v.Ended() >= from && v.Ended() < to })
	return float64(served) / (to - from).Seconds()
}

// AreAllServed is false without visits.
func (visits Visits) AreAllServed() bool {
	return len(visits) > 0 && visits.Count(Visit.IsServed) == len(visits)
}

// Slowest includes the visits that failed.
func (visits Visits) Slowest() time.Duration {
	var slowest time.Duration
	for _, v := range visits {
		slowest = max(slowest, v.Took)
	}
	return slowest
}

// MostOpen returns the most visits that were open at a full second.
func (visits Visits) MostOpen() int {
	open := map[time.Duration]int{}
	most := 0
	for _, v := range visits {
		for at := v.Sent.Truncate(time.Second) + time.Second; at < v.Ended(); at += time.Second {
			open[at]++
			most = max(most, open[at])
		}
	}
	return most
}

// Lag is the most that a visitor was behind the schedule. A large one means that the machine was too busy to keep the rate.
func (visits Visits) Lag() time.Duration {
	var lag time.Duration
	for _, v := range visits {
		lag = max(lag, v.lag)
	}
	return lag
}

// String counts the visits by their outcome.
func (visits Visits) String() string {
	counts := map[string]int{}
	for _, v := range visits {
		switch {
		case os.IsTimeout(v.Err):
			counts["left"]++
		case v.Err != nil:
			counts["connection error"]++
		default:
			counts[strconv.Itoa(v.Status)]++
		}
	}

	var parts []string
	for _, outcome := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d × %s", counts[outcome], outcome))
	}
	return strings.Join(parts, ", ")
}
