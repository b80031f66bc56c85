package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"skein/test/lib/tier"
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
	packages := []string{"skein/agent", "skein/agent/proxy", "skein/overlay/dns", "skein/test/anywhere", "skein/test/e2e"}
	tests := []struct {
		tier         tier.Tier
		calls, needs string
	}{{
		tier:  tier.Quick,
		calls: "[skein/overlay/dns skein/test/e2e skein/agent skein/agent/proxy -skip=^TestBehindHAProxy$]",
		needs: "base",
	}, {
		tier: tier.CI,
		calls: "[skein/test/e2e skein/test/anywhere -skip=^TestFirstLight$|^TestRemovedManagersReturn$|^TestLogsAreFollowed$|^TestUpdatesOfEveryShape$|^TestUpgradeAfterRecovery$|^TestSwitch$]" +
			"[skein/agent/proxy -run=^TestBehindHAProxy$|^TestTransparent$]",
		needs: "base balancers plugins",
	}, {
		tier:  tier.Release,
		calls: "[skein/test/e2e skein/test/anywhere -run=^TestRemovedManagersReturn$|^TestLogsAreFollowed$|^TestUpdatesOfEveryShape$|^TestUpgradeAfterRecovery$|^TestSwitch$]",
		needs: "base b6e72e8f last-release",
	}, {
		tier:  tier.All,
		calls: "[skein/overlay/dns skein/test/e2e skein/test/anywhere skein/agent/proxy skein/agent]",
		needs: "base b6e72e8f balancers last-release plugins",
	}}
	for _, test := range tests {
		t.Run(string(test.tier), func(t *testing.T) {
			calls := ""
			for _, b := range batchesOf(test.tier, packages) {
				calls += fmt.Sprint(b.arguments())
			}

			needs := strings.Join(needsOf(test.tier, packages, false, ""), " ")
			if calls != test.calls || needs != test.needs {
				t.Errorf("got %s with %q, want %s with %q", calls, needs, test.calls, test.needs)
			}
		})
	}
}

func TestNamedTestsGetOnlyTheirNeeds(t *testing.T) {
	for _, test := range []struct {
		name  string
		flags []string
		needs string
	}{
		{name: "all", needs: "base b6e72e8f plugins"},
		{name: "another test", flags: []string{"-run", "TestAccess"}, needs: "base plugins"},
		{name: "that test", flags: []string{"-run=Access|AfterRecovery"}, needs: "base b6e72e8f plugins"},
	} {
		t.Run(test.name, func(t *testing.T) {
			run := request{flags: test.flags}.value("run")
			if got := strings.Join(needsOf(tier.All, []string{"skein/test/e2e"}, false, run), " "); got != test.needs {
				t.Errorf("got %q, want %q", got, test.needs)
			}
		})
	}
}

func TestTheQuickTierNeedsNoPackageOfOneDebian(t *testing.T) {
	for _, s := range tier.Suites {
		if (s.Tier == tier.Quick || s.Sampled) && s.Needs != "" {
			t.Errorf("%v runs in the quick tier, but needs %s: move it to the ci tier", s, s.Needs)
		}
	}
}

// allPackages names a folder: for "skein/...", Go would need the network.
var allPackages = sync.OnceValues(request{patterns: []string{"../../../..."}}.packages)

// declaredTests returns the names of the tests of each package.
func declaredTests(t *testing.T) map[string][]string {
	t.Helper()
	packages, err := allPackages()
	if err != nil {
		t.Fatal(err)
	}

	tests := map[string][]string{}
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(\w* ?\*testing\.T\)`)
	for _, pkg := range packages {
		for _, found := range declaration.FindAllStringSubmatch(testSource(t, pkg), -1) {
			tests[pkg] = append(tests[pkg], found[1])
		}
	}
	return tests
}

// testSource returns the text of all test files of a package.
func testSource(t *testing.T, pkg string) string {
	t.Helper()
	files, _ := filepath.Glob("../../../" + strings.TrimPrefix(pkg, "skein/") + "/*_test.go") // The pattern is well formed.

	var source strings.Builder
	for _, file := range files {
		source.WriteString(read(t, file))
	}
	return source.String()
}

// One -skip serves all packages of a tier, so a test of a like name in another package could run in none.
func TestNoTestIsDropped(t *testing.T) {
	notRun := declaredTests(t)
	packages := slices.Collect(maps.Keys(notRun))

	for _, each := range tier.InOrder {
		for _, b := range batchesOf(each, packages) {
			run := regexp.MustCompile(strings.Join(b.run, "|"))
			skip := regexp.MustCompile(cmp.Or(strings.Join(b.skip, "|"), "^$"))

			for _, pkg := range b.packages {
				isLimited := each == tier.Quick && tier.Of(pkg) != tier.Quick
				notRun[pkg] = slices.DeleteFunc(notRun[pkg], func(test string) bool {
					if isLimited && !hasQuickRow(pkg, test) {
						return false
					}
					return run.MatchString(test) && !skip.MatchString(test)
				})
			}
		}
	}

	for pkg, tests := range notRun {
		if len(tests) > 0 {
			t.Errorf("no tier runs %v of %s: rename them, or give them a row", tests, pkg)
		}
	}
}

func hasQuickRow(pkg, test string) bool {
	return slices.ContainsFunc(tier.Suites, func(s tier.Suite) bool { return s.Tier == tier.Quick && s.Includes(pkg) && s.Names(test) })
}

func TestEachRowNamesTests(t *testing.T) {
	tests := declaredTests(t)
	packages := slices.Collect(maps.Keys(tests))

	for _, s := range tier.Suites {
		pkg := "skein/" + s.Folder
		switch {
		case !slices.ContainsFunc(packages, s.Includes):
			t.Errorf("%s does not exist", s.Folder)
		case s.Test == "":
		case !slices.ContainsFunc(tests[pkg], s.Names):
			t.Errorf("%v matches no test", s)
		case tier.Of(pkg) == s.Tier:
			t.Errorf("%v must have another tier than its folder", s)
		}
	}
}

func TestTheMapGivesEachFoldersTier(t *testing.T) {
	page := read(t, "../../README.md")
	folders, _, _ := strings.Cut(page, "\n## ")
	rows := regexp.MustCompile("(?m)^\\| \\[?`(test/\\w+)`[^|]*\\| ([^|]*) \\|").FindAllStringSubmatch(folders, -1)
	documented := map[string]string{}
	for _, row := range rows {
		documented[row[1]] = row[2]
	}
	for _, s := range tier.Suites {
		if s.Test != "" && tier.Of("skein/"+s.Folder) == tier.Quick {
			row := regexp.MustCompile("(?m)^\\| `" + s.Folder + "` .*`" + regexp.QuoteMeta(s.Test) + "`")
			if !row.MatchString(page) {
				t.Errorf("test/README.md does not say that the quick tier leaves out %v", s)
			}
			continue
		}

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
