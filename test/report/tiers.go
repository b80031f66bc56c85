package main

import (
	"slices"
	"strings"
)

// A tier says which command runs a test. Each test is in exactly one.
type tier string

const (
	quick   tier = "quick"
	ci      tier = "ci"
	release tier = "release"
	// allTiers is only a value of the flag.
	allTiers tier = "all"
)

var tiers = []tier{quick, ci, release}

// A suite is a folder with all packages below it, or one test of a package.
type suite struct {
	folder string
	test   string
	tier   tier
	// needs and longNeeds are arguments of test/setup. The latter apply with -long.
	needs, longNeeds string
}

// suites has what is not quick, or needs more than the basic programs. A row with a test takes that test out of its folder's tier.
// Packages start in this order, so the slow ones come first: at the end of a run they would leave the processors idle.
var suites = []suite{
	{folder: "overlay", tier: quick},
	{folder: "test/inproc", tier: quick},
	{folder: "test/arch", tier: quick},
	{folder: "agent/proxy", tier: quick, needs: "balancers"},
	{folder: "cmd/cli/remote", tier: quick, needs: "machines"},
	{folder: "manager/feature/webhook", tier: quick, needs: "postfix"},
	{folder: "test/e2e", test: "TestFirstLight", tier: quick},
	{folder: "test/manual", test: "TestPages/tutorial", tier: quick, needs: "postgresql apps python"},

	{folder: "test/e2e", tier: ci, needs: "plugins"},
	{folder: "test/data", tier: ci, needs: "postgresql last-release cf4e8699 plugins"},
	{folder: "test/browser", tier: ci, needs: "browser"},
	{folder: "test/apps", tier: ci, needs: "apps plugins"},
	{folder: "test/deploy", tier: ci, needs: "plugins"},
	{folder: "test/manual", tier: ci, needs: "postgresql plugins apps python registry", longNeeds: "balancers replicated uploads"},
	{folder: "test/anywhere", tier: ci},
	{folder: "test/soak", tier: ci},
	{folder: "test/attack", tier: ci},
	{folder: "test/registries", tier: ci, needs: "plugins"},
	{folder: "test/walkthrough", tier: ci, needs: "python plugins"},
	{folder: "test/bench", tier: ci},
	{folder: "test/machines", tier: ci},

	{folder: "test/anywhere", test: "TestSwitch", tier: release, needs: "02e4915f"},
	{folder: "test/data", test: "TestForecast", tier: release},
	{folder: "test/bench", test: "TestRuntimeSteps", tier: release},
	{folder: "test/machines", test: "TestMachines", tier: release, needs: "machines postgresql apps python plugins", longNeeds: "swarm last-release netplan"},
	{folder: "test/machines", test: "TestRealApps", tier: release, needs: "machines apps real-apps plugins"},
}

func (s suite) includes(pkg string) bool {
	path := "skein/" + s.folder
	return pkg == path || s.test == "" && strings.HasPrefix(pkg, path+"/")
}

// pattern matches the suite's test, in the syntax of -run and -skip.
func (s suite) pattern() string { return "^" + strings.ReplaceAll(s.test, "/", "$/^") + "$" }

func (s suite) String() string {
	if s.test == "" {
		return s.folder
	}
	return s.test + " of " + s.folder
}

// placeOf returns the tier of a package, and its position in the order of starting.
func placeOf(pkg string) (tier, int) {
	row := slices.IndexFunc(suites, func(s suite) bool { return s.test == "" && s.includes(pkg) })
	if row < 0 {
		return quick, len(suites)
	}
	return suites[row].tier, row
}

// A batch is one call of go test.
type batch struct {
	packages  []string
	run, skip []string
}

func (b batch) arguments() []string {
	args := slices.Clone(b.packages)
	if len(b.run) > 0 {
		args = append(args, "-run="+strings.Join(b.run, "|"))
	}
	if len(b.skip) > 0 {
		args = append(args, "-skip="+strings.Join(b.skip, "|"))
	}
	return args
}

// batchesOf returns the calls that run one tier of some packages: first its folders, then its single tests.
func batchesOf(wanted tier, packages []string) []batch {
	var folders, singleTests batch
	for _, pkg := range packages {
		if own, _ := placeOf(pkg); wanted == own || wanted == allTiers {
			folders.packages = append(folders.packages, pkg)
		}
	}
	slices.SortStableFunc(folders.packages, func(a, b string) int {
		_, first := placeOf(a)
		_, second := placeOf(b)
		return first - second
	})
	for _, s := range suites {
		switch {
		case s.test == "" || wanted == allTiers:
		case slices.ContainsFunc(folders.packages, s.includes):
			folders.skip = append(folders.skip, s.pattern())
		case s.tier == wanted && slices.ContainsFunc(packages, s.includes):
			singleTests.packages = append(singleTests.packages, "skein/"+s.folder)
			singleTests.run = append(singleTests.run, s.pattern())
		}
	}
	return slices.DeleteFunc([]batch{folders, singleTests}, func(b batch) bool { return len(b.packages) == 0 })
}

// needsOf returns the arguments of test/setup for one tier of some packages.
func needsOf(wanted tier, packages []string, isLong bool) []string {
	var needs []string
	for _, s := range suites {
		isInTier := wanted == s.tier || wanted == allTiers
		if !isInTier || !slices.ContainsFunc(packages, s.includes) {
			continue
		}
		needs = append(needs, strings.Fields(s.needs)...)
		if isLong {
			needs = append(needs, strings.Fields(s.longNeeds)...)
		}
	}
	slices.Sort(needs)
	return append([]string{"base"}, slices.Compact(needs)...)
}

// laterTiers names what a run leaves to the tiers after its own.
func laterTiers(ran tier) string {
	if ran == allTiers {
		return ""
	}
	text := ""
	for _, later := range tiers[slices.Index(tiers, ran)+1:] {
		var names []string
		for _, s := range suites {
			if s.tier == later {
				names = append(names, s.String())
			}
		}
		text += "\nLeft to test/run -tier=" + string(later) + ":\n  " + strings.Join(names, ", ") + "\n"
	}
	return text
}
