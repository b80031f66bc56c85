package dispatcher

import (
	"testing"
	"time"
)

func TestStarvedJudge(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ late, during, from, to time.Duration }{
		{100 * ms, time.Hour, lease, lease + 200*ms},
		{600 * ms, 10 * time.Second, 13 * time.Second, 15 * time.Second},
		{600 * ms, time.Hour, doubtBound, doubtBound + time.Second},
	} {
		now := time.Now()
		d, n := &Dispatcher{began: now}, &node{id: "silent"}
		for d.silence(n, now) < lease || d.doubts(n, now) {
			if d.starved.due = now.Add(wheelStep); d.silence(n, now) < c.during {
				now = now.Add(c.late)
			}
			now = now.Add(wheelStep)
			d.starved.note(now)
			d.starved.due = now
		}
		if got := d.silence(n, now); got < c.from || got > c.to {
			t.Errorf("turns are %v late for %v: judged after %v, want %v to %v", c.late, c.during, got, c.from, c.to)
		}
	}
}
