// Package seeds has the list of seeds that have ever failed, and plays them before a simulator's other seeds.
package seeds

import (
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"skein/test/lib/tier"
)

// A Simulator makes a history from a seed. test/README.md says where each one lives.
type Simulator string

// These run in virtual time.
const (
	Control      Simulator = "control"
	Volumes      Simulator = "volumes"
	Databases    Simulator = "databases"
	Survival     Simulator = "survival"
	Storage      Simulator = "storage"
	Rollouts     Simulator = "rollouts"
	Shapes       Simulator = "shapes"
	Teams        Simulator = "teams"
	Zones        Simulator = "zones"
	Machines     Simulator = "machines"
	Orchestrator Simulator = "orchestrator"
	Members      Simulator = "members"
	Backups      Simulator = "backups"
)

// These run on real clusters, so only the release replays their seeds.
const (
	Chaos        Simulator = "chaos"
	Power        Simulator = "power"
	RealMachines Simulator = "real-machines"
)

var simulators = []Simulator{Control, Volumes, Databases, Survival, Storage, Rollouts, Shapes, Teams, Zones, Machines, Orchestrator, Members, Backups, Chaos, Power, RealMachines}

// ListPath is where the list lies, from the root of the repository.
const ListPath = "test/lib/seeds/failed.txt"

//go:embed failed.txt
var list string

func parse(list string) (map[Simulator][]uint64, error) {
	failed := map[Simulator][]uint64{}
	for line := range strings.Lines(list) {
		entry, _, _ := strings.Cut(line, "#")
		words := strings.Fields(entry)
		if len(words) == 0 {
			continue
		}
		simulator := Simulator(words[0])
		seed, err := strconv.ParseUint(strings.Join(words[1:], " "), 10, 64)
		if err != nil || !slices.Contains(simulators, simulator) {
			return nil, fmt.Errorf("%s has the line %q: want one of %v, and a number", ListPath, strings.TrimSpace(line), simulators)
		}
		failed[simulator] = append(failed[simulator], seed)
	}
	return failed, nil
}

// Seeds returns those that have ever failed, and then count seeds from first on. None comes twice.
func (s Simulator) Seeds(first, count uint64) []uint64 {
	failed, err := parse(list)
	if err != nil {
		panic(err)
	}
	all := slices.Clone(failed[s])
	for seed := first; seed < first+count; seed++ {
		if !slices.Contains(failed[s], seed) {
			all = append(all, seed)
		}
	}
	return all
}

// Play plays each of Seeds.
func (s Simulator) Play(t *testing.T, first, count uint64, history func(t *testing.T, seed uint64)) {
	t.Helper()
	for _, seed := range s.Seeds(first, count) {
		s.PlayOne(t, seed, history)
	}
}

// PlaySample is Play for a slow simulator. The quick tier plays only a part of its seeds.
func (s Simulator) PlaySample(t *testing.T, first, count uint64, history func(t *testing.T, seed uint64)) {
	t.Helper()
	for _, seed := range tier.SampleRows(t, s.Seeds(first, count)) {
		s.PlayOne(t, seed, history)
	}
}

// PlayOne plays a history as the subtest "seed=N".
func (s Simulator) PlayOne(t *testing.T, seed uint64, history func(t *testing.T, seed uint64)) {
	t.Helper()
	t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
		t.Cleanup(func() {
			if t.Failed() {
				t.Log(s.Failure(seed))
			}
		})
		history(t, seed)
	})
}

const failurePrefix = "a line for " + ListPath + ": "

var failureLine = regexp.MustCompile(`(?m)` + regexp.QuoteMeta(failurePrefix) + `([a-z-]+ \d+)$`)

// Failure returns the line that a run prints for a seed that has failed. Extend reads it back.
func (s Simulator) Failure(seed uint64) string {
	return fmt.Sprintf("%s%s %d", failurePrefix, s, seed)
}

// Extend returns a list that also has the failed seeds of a run's output.
func Extend(list, output string) string {
	for _, found := range failureLine.FindAllStringSubmatch(output, -1) {
		entry := found[1]
		isListed := regexp.MustCompile(`(?m)^` + entry + `\b`).MatchString(list)
		if !isListed {
			list = strings.TrimSuffix(list, "\n") + "\n" + entry + "\n"
		}
	}
	return list
}
