package tasks

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestThrottle(t *testing.T) {
	for each, want := range map[time.Duration]time.Duration{time.Second: 3 * time.Second, time.Hour: time.Hour + 2*maxHold} {
		synctest.Test(t, func(t *testing.T) {
			two, start := make(throttle, 2), time.Now()
			var all sync.WaitGroup
			for range 6 {
				all.Go(func() { _ = two.do(t.Context(), func() error { time.Sleep(each); return nil }) })
			}
			if all.Wait(); time.Since(start) != want {
				t.Errorf("six of %v took %v, want %v", each, time.Since(start), want)
			}
		})
	}
}
