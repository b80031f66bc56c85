package backoff

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestPausesDoubleUpToTheBound(t *testing.T) {
	d := Doubling{First: time.Second, Max: 5 * time.Second}
	for range 2 {
		for i, want := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 5 * time.Second, 5 * time.Second} {
			if got := d.Next(); got != want {
				t.Errorf("pause %d is %v, want %v", i, got, want)
			}
		}
		d.Reset()
	}
	for n, want := range map[int]time.Duration{-1: d.First, 34: d.Max, 63: d.Max, 64: d.Max, math.MaxInt: d.Max} {
		if got := d.At(n); got != want {
			t.Errorf("At(%d) = %v, want %v", n, got, want)
		}
	}
}

func TestJitterOnlyShortens(t *testing.T) {
	d := Doubling{First: time.Second, Max: 4 * time.Second, Jitter: 0.25}
	least, most := time.Hour, time.Duration(0)
	for range 1000 {
		pause := d.At(5)
		least, most = min(least, pause), max(most, pause)
	}
	if least < 3*time.Second || most > 4*time.Second || most-least < time.Second/2 {
		t.Errorf("pauses from %v to %v, want them spread from 3s to 4s", least, most)
	}
}

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for _, c := range []struct {
			sleep, takes time.Duration
			want         error
		}{
			{0, 0, nil},
			{time.Second, time.Second, nil},
			{time.Hour, 2 * time.Second, context.DeadlineExceeded},
			{0, 0, context.DeadlineExceeded},
		} {
			began := time.Now()
			err := Sleep(ctx, c.sleep)
			if took := time.Since(began); took != c.takes || !errors.Is(err, c.want) {
				t.Errorf("Sleep(%v) = %v after %v, want %v after %v", c.sleep, err, took, c.want, c.takes)
			}
		}
	})
}
