package aligned

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitsEndTogether(t *testing.T) {
	for _, tc := range []struct{ begin, period, end time.Duration }{
		{0, 5 * time.Second, 5 * time.Second},
		{time.Nanosecond, 5 * time.Second, 5 * time.Second},
		{7 * time.Second, 5 * time.Second, 10 * time.Second},
		{3 * time.Second, 10 * time.Second, 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			midnight := time.Now()
			time.Sleep(tc.begin)
			if end := (<-After(tc.period)).Sub(midnight); end != tc.end {
				t.Errorf("%+v: ended after %v", tc, end)
			}
		})
	}
}
