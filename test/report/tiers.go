package main

import (
	"slices"
	"strings"

	"skein/test/tier"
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
		if own, _ := tier.PlaceOf(pkg); wanted == own || wanted == tier.All {
			folders.packages = append(folders.packages, pkg)
		}
	}
	slices.SortStableFunc(folders.packages, func(a, b string) int {
		_, first := tier.PlaceOf(a)
		_, second := tier.PlaceOf(b)
		return first - second
	})
	for _, s := range tier.Suites {
		switch {
		case s.Test == "" || wanted == tier.All:
		case slices.ContainsFunc(folders.packages, s.Includes):
			folders.skip = append(folders.skip, s.Pattern())
		case s.Tier == wanted && slices.ContainsFunc(packages, s.Includes):
			singleTests.packages = append(singleTests.packages, "skein/"+s.Folder)
			singleTests.run = append(singleTests.run, s.Pattern())
		}
	}
	return slices.DeleteFunc([]batch{folders, singleTests}, func(b batch) bool { return len(b.packages) == 0 })
}

// needsOf returns the arguments of test/setup for one tier of some packages.
func needsOf(wanted tier.Tier, packages []string, isLong bool) []string {
	var needs []string
	for _, s := range tier.Suites {
		isInTier := wanted == s.Tier || wanted == tier.All
		if !isInTier || !slices.ContainsFunc(packages, s.Includes) {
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

// laterTiers names what a run leaves to the tiers after its own.
func laterTiers(ran tier.Tier) string {
	if ran == tier.All {
		return ""
	}
	text := ""
	for _, later := range tier.InOrder[slices.Index(tier.InOrder, ran)+1:] {
		var names []string
		for _, s := range tier.Suites {
			if s.Tier == later {
				names = append(names, s.String())
			}
		}
		text += "\nLeft to test/run -tier=" + string(later) + ":\n  " + strings.Join(names, ", ") + "\n"
	}
	return text
}
