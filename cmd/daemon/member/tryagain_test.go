package member

import (
	"strings"
	"testing"
	"time"
)

func TestManagerEndHold(t *testing.T) {
	at := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		times int
		after time.Duration
		want  time.Duration
	}{
		{times: 0, want: 0},
		{times: 1, want: 10 * time.Second},
		{times: 1, after: 10 * time.Second, want: 0},
		{times: 3, after: 5 * time.Second, want: 35 * time.Second},
		{times: 40, want: 10 * time.Minute},
		{times: 1, after: -24 * time.Hour, want: 0}, // the clock was set back
	} {
		got, reason := managerEnd{"disk gone", at, c.times}.hold(at.Add(c.after))
		if got != c.want || (reason != nil) != (c.want > 0) || reason != nil && !strings.Contains(reason.Error(), "disk gone") {
			t.Errorf("%d times, %v later: %v, %v; want %v", c.times, c.after, got, reason, c.want)
		}
	}
}
