package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"skein/test/tier"
)

func TestParseRequest(t *testing.T) {
	for args, want := range map[string]string{
		"":                            "{quick [./...] []}",
		"-count=1 -short":             "{quick [./...] [-count=1 -short]}",
		"-tier=ci":                    "{ci [./...] []}",
		"--tier release -v":           "{release [./...] [-v]}",
		"./test/e2e -v":               "{all [./test/e2e] [-v]}",
		"-run Upgrade":                "{all [./...] [-run Upgrade]}",
		"./test/data -former ./skein": "{all [./test/data] [-former ./skein]}",
		"-tier=quick ./test/...":      "{quick [./test/...] []}",
	} {
		got, err := parseRequest(strings.Fields(args))
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("%q: got %v and %v, want %s", args, got, err, want)
		}
	}
	if _, err := parseRequest([]string{"-tier=slow"}); err == nil {
		t.Error("an unknown tier is accepted")
	}
}

func TestBatchesAndNeeds(t *testing.T) {
	packages := []string{"skein/agent", "skein/overlay/dns", "skein/test/anywhere", "skein/test/manual"}
	for _, c := range []struct {
		tier         tier.Tier
		calls, needs string
	}{
		{tier.Quick, "[skein/overlay/dns skein/agent][skein/test/manual -run=^TestPages$/^tutorial$]", "base apps postgresql python"},
		{tier.CI, "[skein/test/manual skein/test/anywhere -skip=^TestPages$/^tutorial$|^TestSwitch$]", "base apps plugins postgresql python registry"},
		{tier.Release, "[skein/test/anywhere -run=^TestSwitch$]", "base 02e4915f"},
		{tier.All, "[skein/overlay/dns skein/test/manual skein/test/anywhere skein/agent]", "base 02e4915f apps plugins postgresql python registry"},
	} {
		calls := ""
		for _, b := range batchesOf(c.tier, packages) {
			calls += fmt.Sprint(b.arguments())
		}
		needs := strings.Join(needsOf(c.tier, packages, false), " ")
		if calls != c.calls || needs != c.needs {
			t.Errorf("%s: got %s with %q, want %s with %q", c.tier, calls, needs, c.calls, c.needs)
		}
	}
}

// One -skip serves all packages of a tier, so a second test of the same name would run in none.
func TestNoTestIsDropped(t *testing.T) {
	declaredIn := map[string][]string{}
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	packages, err := request{patterns: []string{"skein/..."}}.packages()
	if err != nil {
		t.Fatal(err)
	}
	for _, pkg := range packages {
		files, _ := filepath.Glob("../../" + strings.TrimPrefix(pkg, "skein/") + "/*_test.go") // The pattern is well formed.
		for _, file := range files {
			for _, found := range declaration.FindAllStringSubmatch(read(t, file), -1) {
				declaredIn[found[1]] = append(declaredIn[found[1]], pkg)
			}
		}
	}
	for _, s := range tier.Suites {
		if !slices.ContainsFunc(packages, s.Includes) {
			t.Errorf("%s does not exist", s.Folder)
		}
		if s.Test == "" {
			continue
		}
		folderTier, _ := tier.PlaceOf("skein/" + s.Folder)
		function, _, _ := strings.Cut(s.Test, "/")
		skippedIn := slices.DeleteFunc(slices.Clone(declaredIn[function]), func(pkg string) bool {
			own, _ := tier.PlaceOf(pkg)
			return own != folderTier
		})
		if folderTier == s.Tier || !slices.Equal(skippedIn, []string{"skein/" + s.Folder}) {
			t.Errorf("%v must have another tier than its folder, and be the only test of that name there; found in %v", s, skippedIn)
		}
	}
}

func TestTheMapGivesEachFoldersTier(t *testing.T) {
	rows := regexp.MustCompile("(?m)^\\| \\[?`(test/\\w+)`[^|]*\\| ([^|]*) \\|").FindAllStringSubmatch(read(t, "../README.md"), -1)
	documented := map[string]string{}
	for _, row := range rows {
		documented[row[1]] = row[2]
	}
	for _, s := range tier.Suites {
		want := string(s.Tier)
		if s.Test != "" {
			want = "`" + s.Test + "`: " + want
		}
		if strings.HasPrefix(s.Folder, "test/") && !slices.Contains(strings.Split(documented[s.Folder], "; "), want) {
			t.Errorf("test/README.md gives %s the tier %q, which lacks %q", s.Folder, documented[s.Folder], want)
		}
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
