// Package data runs Debian's PostgreSQL on a real cluster while an operator does what has cost data elsewhere. See docs/contributing/testing.md.
package data

import (
	"os"
	"testing"

	"skein/test/lab"
)

func TestMain(m *testing.M) { os.Exit(lab.Main(m)) }
