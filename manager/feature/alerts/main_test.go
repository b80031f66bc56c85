package alerts

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	// These simulations make much garbage and keep little, so at the default pace the collector would hardly rest.
	debug.SetGCPercent(800)
	m.Run()
}
