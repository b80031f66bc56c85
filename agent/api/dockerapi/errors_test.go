package dockerapi

import (
	"testing"

	"skein/runtime/errkind"
)

func TestStaleUpdateEndsWithDockersWords(t *testing.T) {
	if _, got := statusOf(errkind.Conflict("update out of sequence: web has version 2")); got != "web has version 2: update out of sequence" {
		t.Errorf("got %q", got)
	}
}
