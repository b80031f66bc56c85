package wg

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestBuffersAreFreedAfterTransfers(t *testing.T) {
	const transfer = 10 * busyPackets
	tests := []struct {
		name      string
		packets   int // of each burst
		bursts    int
		pause     time.Duration // after each burst
		freeTakes time.Duration
		closed    bool
		want      int32
	}{
		{name: "idle tunnel"},
		{name: "heartbeats", packets: 10, bursts: 1000, pause: time.Second},
		{name: "one transfer", packets: transfer, bursts: 1, want: 1},
		{name: "transfer with short pauses", packets: transfer, bursts: 10, pause: quietAfter / 2, want: 1},
		{name: "separate transfers", packets: transfer, bursts: 10, pause: 2 * quietAfter, want: 10},
		{name: "separate transfers with a large heap", packets: transfer, bursts: 10, pause: 2 * quietAfter, freeTakes: time.Second, want: 2},
		{name: "closed device", packets: transfer, bursts: 1, closed: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var freed atomic.Int32
				r := reclaimer{free: func() {
					time.Sleep(test.freeTakes)
					freed.Add(1)
				}}

				for range test.bursts {
					for range test.packets / 10 {
						r.count(10)
					}
					time.Sleep(test.pause)
				}
				if test.closed {
					r.stop()
				}
				time.Sleep(time.Hour)

				if got := freed.Load(); got != test.want {
					t.Errorf("buffers were freed %d times, want %d", got, test.want)
				}
			})
		})
	}
}
