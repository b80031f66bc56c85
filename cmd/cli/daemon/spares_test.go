package daemon

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSpares(t *testing.T) {
	for _, c := range []struct {
		name       string
		home       func(*fakeNode)
		restricted bool
		pause      time.Duration // between the two writes
		want       string        // the machines that get them
		dials      int64
		within     time.Duration
	}{
		{name: "a distant home is the only login", home: func(n *fakeNode) { n.delay = 4 * time.Second }, want: "aa", dials: 2, within: 4 * time.Second},
		{name: "a dead home's is not waited for", home: switchOff, want: "bb", dials: 4, within: homeHeadStart},
		{name: "another cluster's is not used", home: rebuild, want: "bb", dials: 4},
		{name: "an old one is not used", home: func(*fakeNode) {}, pause: 2 * spareLife, want: "aa", dials: 3, within: 2 * spareLife},
		{name: "a restricted key opens none", home: rebuild, restricted: true, want: "bb", dials: 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld("abc")
				command := w.command(t, w.usedContext(t), AnyManager)
				w.change("a", c.home)

				var dials atomic.Int64
				command.search.costsLogin = func(context.Context, string) bool { return c.restricted }
				command.search.dial = func(ctx context.Context, host string) (net.Conn, error) {
					dials.Add(1)
					return w.dial(ctx, host)
				}

				start := time.Now()
				command.openSpares(1)
				first := command.write()
				time.Sleep(c.pause)
				second := command.write()
				synctest.Wait()

				if got := namesOf(w.takeWrites()); got != c.want {
					t.Errorf("the writes reached %q, want %q: %v, %v", got, c.want, first, second)
				}
				if dials.Load() != c.dials || time.Since(start) > c.within {
					t.Errorf("%d dials in %v, want %d within %v", dials.Load(), time.Since(start), c.dials, c.within)
				}
			})
		})
	}
}
