package lasting

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const (
	grace = 15 * time.Second
	never = -1
)

// timeline plays steps in virtual time, and notes when responses are cut.
type timeline struct {
	Drain
	start time.Time

	cutsMu sync.Mutex
	cuts   map[int]time.Duration // by the number of the response, since start
	count  int
}

func newTimeline() *timeline { return &timeline{start: time.Now(), cuts: map[int]time.Duration{}} }

func (l *timeline) advanceTo(at time.Duration) {
	synctest.Sleep(at - time.Since(l.start))
}

func (l *timeline) open(kind Kind) *Response {
	number := l.count
	l.count++

	return l.Follow(kind, func() {
		l.cutsMu.Lock()
		defer l.cutsMu.Unlock()

		if _, wasCut := l.cuts[number]; wasCut {
			panic("a response is cut twice")
		}
		l.cuts[number] = time.Since(l.start)
	})
}

func TestWhenAResponseEnds(t *testing.T) {
	// Each response opens at second 100, and is the only one of its task.
	const opens = 100
	type steps map[int]func(*timeline)
	begin := func(l *timeline) { l.Begin(grace) }
	beginWithTimeout := func(l *timeline) { l.Begin(0) }
	hurry := (*timeline).Hurry
	cancel := (*timeline).Cancel

	for _, c := range []struct {
		name             string
		kind             Kind
		steps            steps
		earliest, latest int
	}{
		{"a socket in rotation", WebSocket, steps{200: hurry}, never, never},
		{"an old socket", WebSocket, steps{200: begin}, 200, 215},
		{"a young socket", WebSocket, steps{101: begin}, 115, 116},
		{"a socket that opens in the drain", WebSocket, steps{98: begin}, 115, 115},
		{"a young socket that holds up a page", WebSocket, steps{101: begin, 102: hurry}, 102, 102},
		{"a socket that opens beside a held page", WebSocket, steps{98: begin, 99: hurry}, 100, 100},
		{"a socket whose task returns", WebSocket, steps{101: begin, 110: cancel}, never, never},
		{"a socket with drain.timeout", WebSocket, steps{200: beginWithTimeout, 201: hurry}, never, never},
		{"a socket that gets drain.timeout", WebSocket, steps{101: begin, 102: beginWithTimeout}, never, never},

		{"an event stream", EventStream, steps{200: begin}, 215, 215},
		{"a further table changes nothing", EventStream, steps{200: begin, 210: begin}, 215, 215},
		{"an event stream that holds up pages", EventStream, steps{200: begin, 202: hurry, 204: hurry}, 207, 207},
		{"a late page gives it no more time", EventStream, steps{200: begin, 213: hurry}, 215, 215},
		{"an event stream after the grace period", EventStream, steps{50: begin}, 100, 100},
		{"a second drain begins anew", EventStream, steps{200: begin, 201: hurry, 202: cancel, 210: begin}, 225, 225},
		{"an event stream with drain.timeout", EventStream, steps{200: beginWithTimeout, 201: hurry}, never, never},

		{"a gRPC stream", GRPCStream, steps{200: begin, 201: hurry}, 215, 215},
		{"a slow gRPC call", GRPCStream, steps{50: begin}, 105, 105},

		{"a download", Download, steps{200: begin}, never, never},
		{"a download that holds up a page", Download, steps{200: begin, 230: hurry}, 235, 235},
		{"a slow page whose header comes late", Download, steps{50: begin, 51: hurry}, 105, 105},
		{"a download whose task returns", Download, steps{200: begin, 201: hurry, 204: cancel}, never, never},
		{"a download with drain.timeout", Download, steps{200: beginWithTimeout, 201: hurry}, never, never},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newTimeline()
				var response *Response
				c.steps[opens] = func(l *timeline) { response = l.open(c.kind) }
				for _, second := range slices.Sorted(maps.Keys(c.steps)) {
					l.advanceTo(time.Duration(second) * time.Second)
					c.steps[second](l)
				}
				l.advanceTo(time.Hour)

				at, wasCut := l.cuts[0]
				if wasCut != (c.latest != never) || response.WasCut() != wasCut {
					t.Fatalf("cut: %v, at %v; the response says %v", wasCut, at, response.WasCut())
				}
				if wasCut && (at.Seconds() < float64(c.earliest) || at.Seconds() > float64(c.latest)) {
					t.Errorf("cut at %v, want %d to %d s", at, c.earliest, c.latest)
				}
			})
		})
	}
}

func TestEndedResponseIsNotCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTimeline()
		before := l.open(EventStream)
		during := l.open(EventStream)

		before.Forget()
		l.Begin(grace)
		during.Forget()
		l.advanceTo(time.Hour)

		if len(l.cuts) > 0 || len(l.Drain.open) > 0 {
			t.Errorf("cut %v, and %d are remembered", l.cuts, len(l.Drain.open))
		}
	})
}

func TestSocketsEndOneByOne(t *testing.T) {
	const sockets = 600
	const drainBegins = time.Minute

	for _, c := range []struct {
		name           string
		from, to       time.Duration // when the sockets open
		wantPerSecond  int
		wantFirstUntil time.Duration
	}{
		{"all are old", 0, time.Second, sockets/15 + 1, drainBegins + grace/sockets},
		{"they came over the last minute", 0, drainBegins, sockets/15 + 1, drainBegins + grace/sockets},
		{"they came together 5 s ago", 55 * time.Second, 55*time.Second + time.Millisecond, sockets/5 + 2, drainBegins + 11*time.Second},
	} {
		for seed := range uint64(5) {
			t.Run(fmt.Sprint(c.name, "/", seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					random := rand.New(rand.NewPCG(seed, 0))
					opened := make([]time.Duration, sockets)
					for i := range opened {
						opened[i] = c.from + time.Duration(random.Int64N(int64(c.to-c.from)))
					}
					slices.Sort(opened)

					l := newTimeline()
					for _, at := range opened {
						l.advanceTo(at)
						l.open(WebSocket)
					}
					l.advanceTo(drainBegins)
					l.Begin(grace)
					l.advanceTo(drainBegins + grace)

					perSecond := map[time.Duration]int{}
					for number, at := range l.cuts {
						perSecond[at.Truncate(time.Second)]++
						if age := at - opened[number]; age < grace {
							t.Errorf("a socket is cut at the age of %v", age)
						}
					}

					if len(l.cuts) != sockets {
						t.Fatalf("%d of %d sockets have ended within the grace period", len(l.cuts), sockets)
					}
					if most := slices.Max(slices.Collect(maps.Values(perSecond))); most > c.wantPerSecond {
						t.Errorf("%d sockets end in one second, want at most %d", most, c.wantPerSecond)
					}
					if first := slices.Min(slices.Collect(maps.Values(l.cuts))); first > c.wantFirstUntil {
						t.Errorf("the first socket ends at %v, want until %v", first, c.wantFirstUntil)
					}
				})
			})
		}
	}
}

func TestReturningTaskKeepsTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTimeline()
		for range 30 {
			l.open(WebSocket)
		}

		l.advanceTo(time.Minute)
		l.Begin(grace)
		l.advanceTo(time.Minute + grace/3)
		l.Cancel()
		l.advanceTo(time.Hour)

		if len(l.cuts) != 10 {
			t.Errorf("a third of the grace period has ended %d of 30 sockets", len(l.cuts))
		}
	})
}
