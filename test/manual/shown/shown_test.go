package shown

import "testing"

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		name, shown, printed string
		fits                 bool
	}{
		{"same text", "web is healthy", "web is healthy\n", true},
		{"another word", "web is healthy", "web is unhealthy", false},
		{"a part of a line", "web is healthy", "web is healthy no more", false},
		{"lines left out", "one\n...\nfour", "one\ntwo\nthree\nfour\nfive", true},
		{"another order", "two\none", "one\ntwo", false},
		{"a line shown twice", "one\none", "one\ntwo", false},
		{"nothing shown", "...", "one", false},
		{"columns", "NAME   NODE\nweb.1  n2", "NAME NODE\nweb.12     n3  ", true},
		{"durations", "done in 1.2s, paused for 10 ms", "done in 1m3s, paused for 1.5 s", true},
		{"ages", "Running 3 seconds ago", "Running less than a second ago", true},
		{"a word for a duration", "done in 1.2s", "done in vain", false},
		{"a person", "by ann@laptop.", "by root@ci-7.", true},
		{"a node for a person", "by ann@laptop.", "by node n1.", false},
		{"sizes", "Backed up 3.5 MB.", "Backed up 512 kB.", true},
		{"dates", "Tue Dec 29 21:00", "Fri Jan 1 03:10", true},
		{"an ID without digits", "task 3f9a1c0b77de runs", "task abcdefabcdef runs", true},
		{"a version from a clone", "n1 Ready 0.9.0", "n1 Ready 0.9.0-dev.20261230011333", true},
		{"a task whose ID begins with digits", "web.2.13g6kq0x7z runs", "web.1.kq0x7zg6ab runs", true},
		{"a long word is no ID", "deploy succeeded", "deploy cancelled", false},
		{"a line that replaces an erased one", "converged", "waiting \x1b[1B\x1b[1A\x1b[2Kconverged \x1b[1B", true},
		{"a terminal's codes", "✔ ready (yes)", "waiting\r\x1b[2K\x1b[32m✔\x1b[0m ready (yes)\r\n", true},
	} {
		err := Check(c.shown, c.printed)
		if (err == nil) != c.fits {
			t.Errorf("%s: Check(%q, %q) = %v, want fitting = %v", c.name, c.shown, c.printed, err, c.fits)
		}
	}
}
