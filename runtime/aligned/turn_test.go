package aligned

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTurnsKeepThePeriodAndShareWakeUps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for index := uint32(0); index < 4096; index += 7 {
			wait := NextTurn(5*time.Second, index)
			if wait <= 0 || wait > 5*time.Second {
				t.Fatalf("node %d waits for %v", index, wait)
			}
			time.Sleep(wait)
			for _, period := range []time.Duration{time.Second, 5 * time.Second} {
				if got := NextTurn(period, index); got != period {
					t.Fatalf("at its turn, node %d waits for %v of a period of %v", index, got, period)
				}
			}
		}
	})
}

func TestTurnsSpreadALargeCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const nodes, window = 4096, 10 * time.Millisecond
		atMoment, inWindow := map[time.Duration]int{}, map[time.Duration]int{}
		for index := range uint32(nodes) {
			wait := NextTurn(time.Second, index)
			atMoment[wait]++
			inWindow[wait.Truncate(window)]++
		}
		if len(atMoment) != nodes/groupSize {
			t.Errorf("%d nodes have %d turns", nodes, len(atMoment))
		}
		for at, count := range inWindow {
			if mean := nodes / int(time.Second/window); count > 2*mean {
				t.Errorf("%d nodes send within %v of %v, and the mean is %d", count, window, at, mean)
			}
		}
	})
}
