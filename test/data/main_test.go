// Package data runs Debian's PostgreSQL on a real cluster while an operator does what has cost data elsewhere. See docs/CONTRIBUTING.md.
package data

import (
	"os"
	"testing"

	"skein/test/lab"
	"skein/test/tier"
)

func TestMain(m *testing.M) {
	tier.SkipLater(m, "test/data")
	os.Exit(lab.Main(m))
}
