package arch

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	versionOfSource = regexp.MustCompile(`var version = "0\.(\d+)\.\d+"`)
	sampleOutput    = regexp.MustCompile("(?ms)^ *```(?:output|text|console)\n.*?^ *```")

	// dottedNumber takes all parts of a number, so that no piece of an IP address counts as a version.
	dottedNumber = regexp.MustCompile(`\d+(?:\.\d+)+`)
	skeinVersion = regexp.MustCompile(`^0\.(\d+)\.\d+$`)
)

// outdatedVersions returns the versions in a page's sample output that are older than the release 0.minor.
// The pages on upgrades may also name the release before it, from which one upgrades.
func outdatedVersions(name, text string, minor int) []string {
	oldestAllowed := minor
	if path.Base(name) == "upgrade.md" {
		oldestAllowed--
	}

	var outdated []string
	samples := strings.Join(sampleOutput.FindAllString(text, -1), "\n")
	for _, number := range dottedNumber.FindAllString(samples, -1) {
		match := skeinVersion.FindStringSubmatch(number)
		if match == nil {
			continue
		}

		if shown, err := strconv.Atoi(match[1]); err == nil && shown < oldestAllowed {
			outdated = append(outdated, number)
		}
	}
	return outdated
}

func TestSampleOutputNamesNoOutdatedVersion(t *testing.T) {
	match := versionOfSource.FindStringSubmatch(readFiles(t, "cmd/skein/main.go")["cmd/skein/main.go"])
	if match == nil {
		t.Fatal("cmd/skein/main.go has no version of the form 0.MINOR.PATCH")
	}
	minor, err := strconv.Atoi(match[1])
	if err != nil {
		t.Fatal(err)
	}

	for name, text := range readFiles(t, ".md") {
		isManual := name == "README.md" || strings.HasPrefix(name, "docs/")
		if !isManual {
			continue
		}

		for _, version := range outdatedVersions(name, text, minor) {
			t.Errorf("%s shows the version %s in sample output: write 0.%d.0", name, version, minor)
		}
	}
}

func TestOutdatedVersions(t *testing.T) {
	tests := []struct {
		name, page, text string
		want             []string
	}{
		{"this release", "install.md", "```output\nSkein 0.16.0-dev.20261231070000\n```", nil},
		{"the previous release", "install.md", "```output\non version 0.15.0.\n```", []string{"0.15.0"}},
		{"a block that no script compares", "install.md", "```text\ninstall 0.9.0, join\n```", []string{"0.9.0"}},
		{"the release that is upgraded from", "upgrade.md", "```text\n0.15.0 0.16.0\n```", nil},
		{"an upgrade that skips a release", "upgrade.md", "```text\n0.14.0 0.16.0\n```", []string{"0.14.0"}},
		{"addresses", "install.md", "```output\n10.0.5.1 0.0.0.0:80\n```", nil},
		{"prose between two blocks", "install.md", "```output\nok\n```\nSince 0.14.0:\n```output\nok\n```", nil},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := outdatedVersions(test.page, test.text, 16); !slices.Equal(got, test.want) {
				t.Errorf("outdated versions: %q, want %q", got, test.want)
			}
		})
	}
}
