package supervisor

import (
	"strings"
	"testing"
)

// TestNothingAboveTheRoot: the way out of a chroot leads to the container's own root, for the first process and for later ones.
func TestNothingAboveTheRoot(t *testing.T) {
	e := newEnv(t)
	look := []string{"climb", "ls", "/"}
	_, first := e.run(e.config("first", look...))
	e.start(e.config("box", "sleep"))
	for _, out := range []string{first, e.execIn("box", "later", append([]string{"/inside"}, look...)...)} {
		if !strings.Contains(out, "climb <nil>") || !strings.Contains(out, " inside ") {
			t.Errorf("want the container's files, got %q", out)
		}
	}
}
