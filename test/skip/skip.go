// Package skip says why a test cannot run. As root, test/run takes every skip for a failure, except those of Lacking.
package skip

import (
	"fmt"
	"os"
	"testing"
)

// Attribute is the key by which test/report knows such a skip.
const Attribute = "lacking"

// Lacking skips a test for lack of something that cannot be installed: a feature of the kernel, or another kind of build.
func Lacking(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Attr(Attribute, "true")
	t.Skip("for lack of " + fmt.Sprintf(format, args...))
}

// SetupHint ends the message of a skip that test/run avoids.
const SetupHint = " (test/run, as root, sets up what the tests need)"

// NeedsSetup skips a test for lack of root or of a program, and says how to run it.
func NeedsSetup(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Skip(fmt.Sprintf(format, args...) + SetupHint)
}

// WithoutRoot skips a test unless root runs it. The purpose completes "needs root to".
func WithoutRoot(t testing.TB, purpose string) {
	t.Helper()
	if os.Geteuid() != 0 {
		NeedsSetup(t, "needs root to %s", purpose)
	}
}
