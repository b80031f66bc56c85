package remote

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestNotices(t *testing.T) {
	const link = "visit https://login.example/a"
	for _, c := range []struct {
		name, message  string
		takes          time.Duration
		waiters, shown int
		timesOut       bool
	}{
		{"a quick login", link, time.Second, 1, 0, false},
		{"an approval", link, time.Minute, 1, 1, false},
		{"a banner", "Welcome", time.Minute, 1, 1, true},
		{"nobody waits", link, time.Minute, 0, 0, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			caller, cancel := WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			loggingIn, stop := context.WithTimeout(t.Context(), c.takes)
			defer stop()
			var screen strings.Builder
			l := &login{waiters: c.waiters}
			l.copyNotices(loggingIn, &tail{kept: []byte(c.message)}, &screen)
			if strings.Count(screen.String(), c.message) != c.shown || (caller.Err() != nil) != c.timesOut {
				t.Errorf("%s: the terminal has %q, and the caller %v", c.name, &screen, caller.Err())
			}
			synctest.Wait()
			if pendingApprovals.Load() != 0 {
				t.Errorf("%s: clocks stay stopped after the login", c.name)
			}
		})
	}
}

func TestOnlySilenceEndsALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, giveUp := context.WithCancel(t.Context())
		watch := &silenceWatch{from: strings.NewReader("slow")}
		go watch.run(ctx, giveUp)
		for range len("slow") {
			time.Sleep(15 * time.Second)
			if _, err := io.CopyN(io.Discard, watch, 1); err != nil || ctx.Err() != nil {
				t.Fatalf("on a slow link: %v, %v", err, ctx.Err())
			}
		}
		time.Sleep(21 * time.Second)
		if ctx.Err() == nil {
			t.Error("the login to a silent machine goes on")
		}
	})
}
