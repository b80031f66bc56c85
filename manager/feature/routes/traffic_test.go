package routes

import (
	"testing"
	"time"

	"skein/manager/api/route"
)

func TestEarlierStaysOneToTwoSpansBehind(t *testing.T) {
	// A span is ten seconds on the busy site, and twenty requests on the quiet one.
	for pause, span := range map[time.Duration]uint64{100 * time.Millisecond: 100, time.Hour: 20} {
		var counted tally
		now := time.Now()
		for range 1000 {
			now = now.Add(pause)
			counted.moveMark(now)
			counted.Total.Requests++
			counted.Revisions = map[uint64]route.Counters{1: counted.Total}
			if behind := counted.Total.Requests - counted.Earlier[1].Requests; behind < min(span, counted.Total.Requests) || behind > 2*span {
				t.Fatalf("a request each %v: %d of %d count as recent", pause, behind, counted.Total.Requests)
			}
		}
	}
}
