package route

import (
	"testing"
	"time"
)

func TestSucceeded(t *testing.T) {
	var c Counters
	for _, status := range []int{200, 204, 304, 302, 401, 404, ClientGone, 500, 502} {
		c.Observe(status, time.Millisecond, false)
	}

	if got := c.Succeeded(); got != 3 {
		t.Errorf("got %d, want the 200, the 204 and the 304", got)
	}
}
