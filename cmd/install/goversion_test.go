package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestFlawedGoWarning(t *testing.T) {
	for _, c := range []struct {
		name    string
		version string
		warns   bool
	}{
		{"the oldest Go that builds Skein", "go1.26.8", true},
		{"9 comes before 10", "go1.26.9", true},
		{"fixed in the older series", "go1.26.10", false},
		{"a newer series before its fix", "go1.27.2", true},
		{"a release candidate", "go1.27rc1", true},
		{"fixed in the newer series", "go1.27.3", false},
		{"a later patch", "go1.27.11", false},
		{"a later series", "go1.28.0", false},
		{"a distribution's build", "go1.26.8 (Red Hat 1.26.8-1.el9)", true},
		{"an experiment", "go1.27.1-X:nodwarf5", true},
		{"a development build", "devel go1.28-0123abcd", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			warning := flawedGoWarning(c.version)
			if (warning != "") != c.warns {
				t.Fatalf("got %q, want a warning: %v", warning, c.warns)
			}
			if !c.warns {
				return
			}

			advised := regexp.MustCompile(`GOTOOLCHAIN=(go[\d.]+)`).FindStringSubmatch(warning)
			if advised == nil || flawedGoWarning(advised[1]) != "" {
				t.Errorf("%q does not name a fixed toolchain", warning)
			}
		})
	}
}

func TestTheManualNamesTheFixedVersionsOfGo(t *testing.T) {
	page, err := os.ReadFile("../../docs/SECURITY.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, fixed := range firstFixedGo {
		if !strings.Contains(string(page), strings.TrimPrefix(fixed, "go")) {
			t.Errorf("docs/SECURITY.md does not name %s: update it and firstFixedGo together", fixed)
		}
	}
}
