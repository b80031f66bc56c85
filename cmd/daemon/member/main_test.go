package member

import (
	"flag"
	"testing"
)

// TestMain runs all tests at once unless -parallel says otherwise: they wait for elections, not for processors.
func TestMain(m *testing.M) {
	must(0, flag.Set("test.parallel", "32"))
	m.Run()
}
