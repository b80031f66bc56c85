// Package skip marks the skips that no setup can avoid. As root, test/run takes every other skip for a failure.
package skip

import (
	"fmt"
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
