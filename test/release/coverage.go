package main

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
)

// coverageProfile is the file that the step writes, below the release's directory.
const coverageProfile = logsDir + "/coverage.out"

// coveredAreas name the folders whose statements are counted, each with all packages below it.
var coveredAreas = []struct {
	name    string
	folders []string
}{
	{"data", []string{"manager/volumes", "manager/feature/data", "agent/volumes", "agent/engine/backups"}},
	{"deploy", []string{"manager/feature/deploy", "manager/feature/canary", "manager/feature/answers", "manager/feature/apps", "manager/orchestrator"}},
}

func measureCoverage() step {
	const simulators = "test/inproc/sim"
	var folders, patterns []string
	for _, area := range coveredAreas {
		for _, folder := range area.folders {
			folders = append(folders, folder)
			patterns = append(patterns, "./"+folder+"/...")
		}
	}
	return step{
		name:  coverageStep,
		about: "statement coverage of the data and deploy packages, by their own tests and the simulators; from the source",
		command: fmt.Sprintf(`go test -count=1 -timeout 0 -coverprofile "$SKEIN_TEST_RELEASE/%s" -coverpkg %s %s ./%s/...`,
			coverageProfile, strings.Join(patterns, ","), strings.Join(patterns, " "), simulators),
		// The figure changes with the tests, too.
		inputs: append(folders, simulators),
	}
}

// statements counts those of a package or an area.
type statements struct {
	name           string
	covered, total int
}

func (s statements) percent() float64 { return 100 * float64(s.covered) / float64(max(1, s.total)) }

// readCoverage returns the packages of a profile in order.
// Each test program lists all blocks of code again, and a block is covered if any of them has run it.
func readCoverage(profile io.Reader) ([]statements, error) {
	sizes := map[string]int{}
	hasRun := map[string]bool{}
	lines := bufio.NewScanner(profile)
	for lines.Scan() {
		if strings.HasPrefix(lines.Text(), "mode:") {
			continue
		}
		var block string
		var size, runs int
		if _, err := fmt.Sscan(lines.Text(), &block, &size, &runs); err != nil {
			return nil, fmt.Errorf("read the coverage profile's line %q: %w", lines.Text(), err)
		}
		sizes[block] = size
		hasRun[block] = hasRun[block] || runs > 0
	}
	byName := map[string]statements{}
	for block, size := range sizes {
		name := strings.TrimPrefix(path.Dir(block), "skein/")
		pkg := byName[name]
		pkg.name = name
		pkg.total += size
		if hasRun[block] {
			pkg.covered += size
		}
		byName[name] = pkg
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b statements) int { return strings.Compare(a.name, b.name) }), lines.Err()
}

// sumAreas adds up the packages of each area.
func sumAreas(packages []statements) (areas []statements) {
	for _, area := range coveredAreas {
		sum := statements{name: area.name}
		for _, pkg := range packages {
			isIn := func(folder string) bool { return strings.HasPrefix(pkg.name+"/", folder+"/") }
			if slices.ContainsFunc(area.folders, isIn) {
				sum.covered += pkg.covered
				sum.total += pkg.total
			}
		}
		areas = append(areas, sum)
	}
	return areas
}
