// Package tier has the table that says which command runs a test. test/run and a plain "go test" both follow it.
package tier

import (
	"slices"
	"strings"
)

// A Tier says which command runs a test. Each test is in exactly one.
type Tier string

// The tiers.
const (
	Quick   Tier = "quick"
	CI      Tier = "ci"
	Release Tier = "release"
	// All is only a value of the flag -tier.
	All Tier = "all"
)

// InOrder lists the tiers, the quickest first.
var InOrder = []Tier{Quick, CI, Release}

// A Suite is a folder with all packages below it, or one test of a package.
type Suite struct {
	Folder string
	Test   string
	Tier   Tier
	// Needs and LongNeeds are arguments of test/setup. The latter apply with -long.
	Needs, LongNeeds string
}

// Suites has what is not quick, or needs more than the basic programs. A row with a test takes that test out of its folder's tier.
// Packages start in this order, so the slow ones come first: at the end of a run they would leave the processors idle.
var Suites = []Suite{
	{Folder: "overlay", Tier: Quick},
	{Folder: "test/inproc", Tier: Quick},
	{Folder: "test/arch", Tier: Quick},
	{Folder: "agent/proxy", Tier: Quick, Needs: "balancers"},
	{Folder: "cmd/cli/remote", Tier: Quick, Needs: "machines"},
	{Folder: "manager/feature/webhook", Tier: Quick, Needs: "postfix"},
	{Folder: "test/e2e", Test: "TestFirstLight", Tier: Quick},
	{Folder: "test/manual", Test: "TestPages/tutorial", Tier: Quick, Needs: "postgresql apps python"},

	{Folder: "test/e2e", Test: "TestRemovedManagersReturn", Tier: Release},
	{Folder: "test/e2e", Tier: CI, Needs: "plugins"},
	{Folder: "test/data", Tier: CI, Needs: "postgresql last-release plugins"},
	{Folder: "test/browser", Tier: CI, Needs: "browser"},
	{Folder: "test/apps", Tier: CI, Needs: "apps plugins"},
	{Folder: "test/deploy", Tier: CI, Needs: "plugins"},
	{Folder: "test/manual", Tier: CI, Needs: "postgresql plugins apps python registry", LongNeeds: "balancers replicated uploads"},
	{Folder: "test/anywhere", Tier: CI},
	{Folder: "test/attack", Tier: CI},
	{Folder: "test/registries", Tier: CI, Needs: "plugins"},
	{Folder: "test/walkthrough", Tier: CI, Needs: "python plugins"},
	{Folder: "test/machines", Tier: CI},

	{Folder: "test/soak", Tier: Release},
	{Folder: "test/bench", Tier: Release},
	{Folder: "test/anywhere", Test: "TestSwitch", Tier: Release, Needs: "02e4915f"},
	{Folder: "test/apps", Test: "TestSmallMachines", Tier: Release, Needs: "apps"},
	{Folder: "test/data", Test: "TestForecast", Tier: Release},
	{Folder: "test/data", Test: "TestFolderBecomesAVolume", Tier: Release},
	{Folder: "test/data", Test: "TestStopAndStart", Tier: Release},
	{Folder: "test/data", Test: "TestOnlyManagerOnAFullDisk", Tier: Release},
	{Folder: "test/data", Test: "TestFromFeatureLevel9", Tier: Release, Needs: "postgresql cf4e8699 plugins"},
	{Folder: "test/data", Test: "TestHookKeepsItsPasswordThroughAnUpgrade", Tier: Release, Needs: "postgresql cf4e8699"},
	{Folder: "test/machines", Test: "TestMachines", Tier: Release, Needs: "machines postgresql apps python plugins", LongNeeds: "swarm last-release netplan"},
	{Folder: "test/machines", Test: "TestRealApps", Tier: Release, Needs: "machines apps real-apps plugins"},
}

// Includes reports whether the suite has tests of the package with that import path.
func (s Suite) Includes(pkg string) bool {
	path := "skein/" + s.Folder
	return pkg == path || s.Test == "" && strings.HasPrefix(pkg, path+"/")
}

// Pattern matches the suite's test, in the syntax of -run and -skip.
func (s Suite) Pattern() string { return "^" + strings.ReplaceAll(s.Test, "/", "$/^") + "$" }

func (s Suite) String() string {
	if s.Test == "" {
		return s.Folder
	}
	return s.Test + " of " + s.Folder
}

// PlaceOf returns the tier of a package, and its position in the order of starting.
func PlaceOf(pkg string) (Tier, int) {
	row := slices.IndexFunc(Suites, func(s Suite) bool { return s.Test == "" && s.Includes(pkg) })
	if row < 0 {
		return Quick, len(Suites)
	}
	return Suites[row].Tier, row
}
