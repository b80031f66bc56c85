package lasting

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLastBroke(t *testing.T) {
	refused := func(tally *Tally) { tally.Begin().End() }
	notConnected := func(tally *Tally) {
		stream := tally.Begin()
		stream.Withdraw()
		stream.End()
	}
	openFor := func(d time.Duration) func(*Tally) {
		return func(tally *Tally) {
			tally.Begin().Accept()
			time.Sleep(d)
		}
	}
	endsAfter := func(d time.Duration) func(*Tally) {
		return func(tally *Tally) {
			stream := tally.Begin()
			stream.Accept()
			time.Sleep(d)
			stream.End()
			stream.End()
		}
	}
	hangs := func(tally *Tally) {
		stream := tally.Begin()
		time.Sleep(time.Minute)
		stream.End()
	}

	for _, c := range []struct {
		name      string
		streams   []func(*Tally)
		wantBroke bool
		wantOpen  int
	}{
		{name: "none"},
		{name: "refused", streams: []func(*Tally){refused}, wantBroke: true},
		{name: "a handshake that hangs", streams: []func(*Tally){hangs}, wantBroke: true},
		{name: "no connection", streams: []func(*Tally){notConnected}},
		{name: "closed at once", streams: []func(*Tally){endsAfter(0)}, wantBroke: true},
		{name: "closed after 9 s", streams: []func(*Tally){endsAfter(9 * time.Second)}, wantBroke: true},
		{name: "closed after 11 s", streams: []func(*Tally){endsAfter(11 * time.Second)}},
		{name: "a young one proves nothing", streams: []func(*Tally){refused, openFor(time.Second)}, wantBroke: true, wantOpen: 1},
		{name: "one that lasts does", streams: []func(*Tally){refused, openFor(11 * time.Second)}, wantOpen: 1},
		{name: "an old one hides no failure", streams: []func(*Tally){openFor(time.Hour), refused}, wantBroke: true, wantOpen: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var tally Tally
				for _, play := range c.streams {
					play(&tally)
				}

				if tally.LastBroke() != c.wantBroke || tally.Open() != c.wantOpen {
					t.Errorf("broke: %v, open: %d; want %v and %d", tally.LastBroke(), tally.Open(), c.wantBroke, c.wantOpen)
				}
			})
		})
	}
}
