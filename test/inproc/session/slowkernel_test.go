package session_test

import (
	"sync/atomic"
	"testing"
	"time"
)

func TestHeartbeatsDoNotWaitForAddresses(t *testing.T) {
	bubble(t, func(c *cluster) {
		a := c.worker("w1")
		a.halt()
		var busy atomic.Bool
		a.addrs = func() []string {
			if busy.Swap(false) {
				time.Sleep(time.Minute)
			}
			return []string{"192.0.2.1"}
		}
		a.boot()
		time.Sleep(5 * time.Second)
		before := a.a.Status()
		busy.Store(true)
		time.Sleep(2 * time.Minute)
		if now := a.a.Status(); !before.Connected || now.SessionID != before.SessionID || busy.Load() {
			c.t.Errorf("session %+v became %+v; the addresses were read: %v", before, now, !busy.Load())
		}
	})
}
