package page

import (
	"crypto/rand"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api/account"
)

func TestFailedLoginsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		logInFrom := func(client, link string, want error) {
			t.Helper()
			w.ask(want, account.RouteLogIn, client, account.Login{Link: link, Session: rand.Text()})
		}
		for _, c := range []struct{ stranger, sameMachine, neighbour string }{
			{"192.0.2.1", "::ffff:192.0.2.1", "192.0.2.2"},
			{"2001:db8::1", "2001:db8::2", "2001:db8:0:1::1"},
		} {
			for range allowedFailures {
				logInFrom(c.stranger, "wrong", errdefs.ErrUnauthenticated)
			}
			logInFrom(c.sameMachine, "wrong", errdefs.ErrResourceExhausted)
			logInFrom(c.neighbour, "wrong", errdefs.ErrUnauthenticated)

			// A colleague behind the stranger's address gets in, and that earns the stranger nothing.
			logInFrom(c.stranger, w.link(), nil)
			logInFrom(c.stranger, "wrong", errdefs.ErrResourceExhausted)

			// A valid link is no pass for requests to the provider.
			withCode := account.Login{Link: w.link(), Code: "wrong"}
			w.ask(errdefs.ErrResourceExhausted, account.RouteLogIn, c.stranger, withCode)

			time.Sleep(retryInterval)
			logInFrom(c.stranger, "wrong", errdefs.ErrUnauthenticated)
			logInFrom(c.stranger, "wrong", errdefs.ErrResourceExhausted)
		}
	})
}

func TestManyAddressesLockNobodyOut(t *testing.T) {
	var limiter loginLimiter
	client := netip.MustParseAddr("10.0.0.0")
	for range 3 * maxClients {
		client = client.Next()
		if !limiter.take(client) {
			t.Fatalf("the first attempt of %s is refused", client)
		}
	}
	if len(limiter.restoredAt) > maxClients {
		t.Errorf("%d clients are remembered, want at most %d", len(limiter.restoredAt), maxClients)
	}
}
