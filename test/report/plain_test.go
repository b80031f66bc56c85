package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"skein/test/tier"
)

func TestPlainGoTestRunsTheQuickTier(t *testing.T) {
	t.Setenv(tier.RunnerVariable, "")
	plain := os.Environ()
	ofRunner, err := environment(request{})
	if err != nil {
		t.Fatal(err)
	}
	all := []string{"TestFirstLight", "TestSlow"}

	// The first row leaves Go's test cache on, so the second would get its result if that were kept.
	tests := []struct {
		name, folder string
		env, flags   []string
		want         []string
	}{
		{name: "a later tier", folder: "test/data", env: plain},
		{name: "its quick test", folder: "test/e2e", env: plain, want: []string{"TestFirstLight"}},
		{name: "under test/run", folder: "test/data", env: ofRunner, flags: []string{"-count=1"}, want: all},
		{name: "named tests", folder: "test/data", env: plain, flags: []string{"-count=1", "-run=."}, want: all},
		{name: "a flag of the suite", folder: "test/data", env: plain, flags: []string{"-long"}, want: all},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			goTest := exec.CommandContext(t.Context(), "go", append([]string{"test", "-json", "./testdata/later"}, test.flags...)...)
			goTest.Env = append(slices.Clone(test.env), "FOLDER="+test.folder)
			var output strings.Builder
			asRoot := &report{out: &output, strict: true, verbose: true}
			if err := asRoot.follow(goTest); err != nil {
				t.Fatalf("%v\n%s", err, &output)
			}

			var passed []string
			for _, found := range regexp.MustCompile(`--- PASS: (\w+)`).FindAllStringSubmatch(output.String(), -1) {
				passed = append(passed, found[1])
			}
			if !slices.Equal(passed, test.want) {
				t.Errorf("ran %v, want %v", passed, test.want)
			}

			skips := len(test.want) < len(all)
			if namesRunner := strings.Contains(output.String(), "test/run ./"+test.folder); namesRunner != skips {
				t.Errorf("names test/run: %v, want %v\n%s", namesRunner, skips, &output)
			}
			if fails := asRoot.summarize() != nil; fails != skips {
				t.Errorf("such output fails test/run as root: %v, want %v", fails, skips)
			}
		})
	}
}

func TestLaterPackagesCallSkipLater(t *testing.T) {
	packages, err := request{patterns: []string{"skein/..."}}.packages()
	if err != nil {
		t.Fatal(err)
	}
	for _, pkg := range packages {
		folder := strings.TrimPrefix(pkg, "skein/")
		files, _ := filepath.Glob("../../" + folder + "/*_test.go") // The pattern is well formed.
		if own, _ := tier.PlaceOf(pkg); own == tier.Quick || len(files) == 0 {
			continue
		}

		call := `tier.SkipLater(m, "` + folder + `")`
		if !slices.ContainsFunc(files, func(file string) bool { return strings.Contains(read(t, file), call) }) {
			t.Errorf("a plain go test would run %s: call %s in its TestMain", folder, call)
		}
	}

	for _, suite := range tier.Suites {
		if own, _ := tier.PlaceOf("skein/" + suite.Folder); own == tier.Quick && suite.Tier != tier.Quick {
			t.Errorf("a plain go test would run %v: move it into a package of a later tier", suite)
		}
	}
}
