package main

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"skein/test/lib/tier"
)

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
func batchesOf(wanted tier.Tier, packages []string) []batch {
	var folders, singleTests batch
	for _, pkg := range packages {
		if wanted == tier.Of(pkg) || wanted == tier.All {
			folders.packages = append(folders.packages, pkg)
		}
	}

	for _, s := range tier.Suites {
		pkg := "skein/" + s.Folder
		if s.Test == "" || wanted == tier.All || !slices.Contains(packages, pkg) {
			continue
		}

		switch {
		case tier.Of(pkg) == wanted && !s.Sampled:
			folders.skip = append(folders.skip, s.Pattern())
		case s.Tier == wanted && wanted == tier.Quick:
			// tier.SkipLater selects this test, so it needs no call of its own, and can wait while the others compute.
			folders.packages = append(folders.packages, pkg)
		case s.Tier == wanted:
			singleTests.packages = append(singleTests.packages, pkg)
			singleTests.run = append(singleTests.run, s.Pattern())
		}
	}

	var batches []batch
	for _, b := range []batch{folders, singleTests} {
		if len(b.packages) > 0 {
			b.packages = inStartingOrder(wanted, b.packages)
			batches = append(batches, b)
		}
	}
	return batches
}

// inStartingOrder sorts packages by their first row of that tier, and names each once.
func inStartingOrder(wanted tier.Tier, packages []string) []string {
	position := func(pkg string) int {
		for row, s := range tier.Suites {
			if s.IsIn(wanted) && s.Includes(pkg) {
				return row
			}
		}
		return len(tier.Suites)
	}

	slices.SortFunc(packages, func(a, b string) int {
		return cmp.Or(position(a)-position(b), strings.Compare(a, b))
	})
	return slices.Compact(packages)
}

// needsOf returns the arguments of test/setup for one tier of some packages.
func needsOf(wanted tier.Tier, packages []string, isLong bool, run string) []string {
	var needs []string
	for _, s := range tier.Suites {
		if !s.IsIn(wanted) || !slices.ContainsFunc(packages, s.Includes) || leavesOut(run, s) {
			continue
		}
		needs = append(needs, strings.Fields(s.Needs)...)
		if isLong {
			needs = append(needs, strings.Fields(s.LongNeeds)...)
		}
	}
	slices.Sort(needs)
	return append([]string{"base"}, slices.Compact(needs)...)
}

// leavesOut reports whether the value of -run certainly does not select a row's test. Some rows need a former release, which takes
// minutes to build.
func leavesOut(run string, s tier.Suite) bool {
	isOneName := s.Test != "" && regexp.QuoteMeta(s.Test) == s.Test
	if !isOneName || strings.Contains(run, "/") {
		return false
	}

	matches, err := regexp.MatchString(run, s.Test)
	return err == nil && !matches
}

// tiersAfter returns the tiers to which a run leaves tests.
func tiersAfter(ran tier.Tier) []tier.Tier {
	if ran == tier.All {
		return nil
	}
	return tier.InOrder[slices.Index(tier.InOrder, ran)+1:]
}

func commandOf(wanted tier.Tier) string { return "test/run -tier=" + string(wanted) }

func suiteNames(wanted tier.Tier) (names []string) {
	for _, s := range tier.Suites {
		if s.Tier == wanted {
			names = append(names, s.String())
		}
	}
	return names
}
