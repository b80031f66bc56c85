package main

import (
	"os"
	"runtime"
	"testing"

	"skein/test/skip"
)

// TestImageArchive: the archive is made of what the host's busybox offers.
func TestImageArchive(t *testing.T) {
	if _, err := os.Stat("/usr/bin/busybox"); err != nil {
		skip.NeedsSetup(t, "%v", err)
	}
	b, err := imageArchive(config{arch: runtime.GOARCH, busybox: "/usr/bin/busybox"}, 1, 3)
	if err != nil || len(b) < 1<<20 {
		t.Errorf("%d bytes, %v", len(b), err)
	}
}
