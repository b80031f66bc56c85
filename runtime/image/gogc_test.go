package image

import (
	"runtime/debug"
	"testing"
)

// Pulls that overlap halve GOGC once, and the last one gives back what the user had set.
func TestCollectSooner(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	for set, during := range map[int]int{100: 50, 400: 200, -1: -1} {
		debug.SetGCPercent(set)
		first, second := collectSooner(), collectSooner()
		first()
		if got := debug.SetGCPercent(during); got != during {
			t.Errorf("GOGC %d is %d during a pull, want %d", set, got, during)
		}
		second()
		if got := debug.SetGCPercent(set); got != set {
			t.Errorf("GOGC %d is %d after the pulls", set, got)
		}
	}
}
