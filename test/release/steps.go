package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// A step is one command of bash, which runs in the root of the repository.
// It finds the release in $SKEIN_TEST_RELEASE, and its binary for this machine in $SKEIN_TEST_BINARY.
type step struct {
	name    string
	about   string
	command string
	lane    lane
	// inputs are files and folders that the step tests beside the binary. A change in them makes it run again.
	inputs []string
	// evidence must occur in the step's output. Without it, a pattern that matches no test would pass.
	evidence []string
}

// A lane is a queue of steps that run one after the other.
type lane int

const (
	// laneAlone is for steps that keep all processors busy. They run first, with nothing beside them.
	laneAlone lane = iota
	// laneClusters and laneMachines run side by side, because their steps mostly wait.
	// Two upgrade tests would take the same name for their cluster, so they must share a lane.
	laneClusters
	laneMachines
)

const (
	buildStep    = "build"
	coverageStep = "coverage"
)

// formerReleases are the commits that count as released. The script "provide" builds each.
var formerReleases = []string{firstRelease, "02e4915", "76719064"}

const firstRelease = "822ae58"

// thoroughScale is the scale from which the tests that have no size are run in full.
const thoroughScale = 4

// scale multiplies the sizes of the steps. At 1 they fit into about half an hour on two cores.
type scale float64

func (s scale) of(size int) int { return max(1, int(math.Round(float64(size)*float64(s)))) }

// allSteps returns all that a release must pass, the build first.
func allSteps(o options) []step {
	build := step{
		name:    buildStep,
		about:   "builds the release",
		command: fmt.Sprintf(`go run ./cmd/release -version %s -arch %s -clients %s -o "$SKEIN_TEST_RELEASE"`, quote(o.version), quote(o.archs), quote(o.clients)),
	}
	prepare := step{
		name:    "prepare",
		about:   "installs the tests' tools and builds the former releases, so that no later step compiles beside a cluster",
		command: fmt.Sprintf(`for what in %s kernel swarm; do test/release/provide $what; done`, strings.Join(formerReleases, " ")),
	}
	return slices.Concat([]step{build, prepare}, sourceSteps(o.scale), []step{kernelStep(o.scale)}, clusterSteps(o.scale), machineSteps(o.scale))
}

func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }

// goTests returns what "go test -v" prints when those tests pass.
func goTests(names ...string) (evidence []string) {
	for _, name := range names {
		evidence = append(evidence, "--- PASS: "+name+" (")
	}
	return evidence
}

// sourceSteps cannot use the binary: a simulation links the code that it tests, to give it a virtual clock.
func sourceSteps(s scale) []step {
	const goTest = "go test -v -count=1 -timeout 0"
	controlSeeds, dataSeeds, teams, machineSeeds := s.of(300), s.of(100), s.of(30), s.of(500)
	dataTests := []string{"TestHistories", "TestSurvivalHistories", "TestRollouts", "TestTeamHistories"}
	return []step{{
		name:     "simulation",
		about:    fmt.Sprintf("%d histories of the control plane; from the source", controlSeeds),
		command:  fmt.Sprintf("go run ./test/inproc/sim -seeds %d", controlSeeds),
		evidence: []string{fmt.Sprintf("%d histories from seed 1: 0 failed", controlSeeds)},
	}, {
		name:     "simulation-data",
		about:    fmt.Sprintf("%d seeds each for volumes and rollouts, and %d teams; from the source", dataSeeds, teams),
		command:  fmt.Sprintf("%s ./test/inproc/sim/data -run '^(%s)$' -seeds %d -teams %d", goTest, strings.Join(dataTests, "|"), dataSeeds, teams),
		evidence: goTests(dataTests...),
	}, {
		name:     "simulation-machines",
		about:    fmt.Sprintf("%d histories of machine commands; from the source", machineSeeds),
		command:  fmt.Sprintf("%s ./cmd/cli/machine -run '^TestHistories$' -seeds %d", goTest, machineSeeds),
		evidence: goTests("TestHistories"),
	}, measureCoverage()}
}

func kernelStep(s scale) step {
	about, checks := "containers, layers, limits and a service on three nodes", `^(layers (load|2 |30 )|plain |cluster )`
	if s >= thoroughScale {
		about, checks = "all checks but those of storage drivers", `^(layers |plain |cluster |WireGuard|delegated |partly )`
	}
	return step{
		name:  "old-kernel",
		about: "Debian 12's kernel in QEMU: " + about,
		command: `kernel=$(test/release/provide kernel); PATH=$PATH:$kernel/apparmor/sbin ` +
			`go run ./test/vm -root "$kernel" -skein "$SKEIN_TEST_BINARY" -timeout 20m -run ` + quote(checks),
		evidence: []string{"PASS plain bridge network", "PASS layers 30 run", "PASS cluster service"},
	}
}

func formerBinary(commit string) string { return `"$(test/release/provide ` + commit + `)/skein"` }

func clusterSteps(s scale) []step {
	minutes, cuts, damages := s.of(3), s.of(10), s.of(3)
	steps := []step{{
		name:    "chaos",
		about:   fmt.Sprintf("%d min of random faults on five nodes under traffic", minutes),
		command: fmt.Sprintf(`go run ./test/soak chaos -name relc -binary "$SKEIN_TEST_BINARY" -seed 1 -minutes %d`, minutes),
	}, {
		name:    "power",
		about:   fmt.Sprintf("%d power cuts of all managers, and %d damaged files", cuts, damages),
		command: fmt.Sprintf(`go run ./test/soak power -name relp -binary "$SKEIN_TEST_BINARY" -seed 1 -rounds %d -rot %d`, cuts, damages),
	}}
	const upgradeTest = "test/run ./test/data -v -count=1 -run '^TestUpgrade$'"
	var binaries []string
	for _, commit := range formerReleases {
		binaries = append(binaries, formerBinary(commit))
		command := upgradeTest + " -former " + formerBinary(commit)
		if commit == firstRelease {
			command += " -first"
		}
		steps = append(steps, step{
			name:     "upgrade-" + commit,
			about:    "a cluster of that release, with volumes, is upgraded and goes back",
			command:  command,
			evidence: goTests("TestUpgrade"),
		})
	}
	steps = append(steps, step{
		name:     "upgrade-apps",
		about:    "an app and a preview of release 76719064 keep their containers through an upgrade",
		command:  upgradeTest + " -adopt -former " + formerBinary("76719064"),
		evidence: goTests("TestUpgrade"),
	}, step{
		name:    "downgrade",
		about:   "each former release takes its cluster back after a crash of this one",
		command: `go run ./test/soak chaos back -name relb -binary "$SKEIN_TEST_BINARY" ` + strings.Join(binaries, " "),
	})
	return inLane(laneClusters, steps)
}

// packagingInputs decide what a machine gets beside the binary. The .deb's own checksum will not do: it changes with each page of the manual.
var packagingInputs = []string{"cmd/release"}

var tutorialInputs = []string{"docs/start/tutorial.md", "docs/example", "test/manual/start/tutorial.sh"}

func machineSteps(s scale) []step {
	// To test/setup, a plain -long would also ask for the images of replicated databases, which no case here needs.
	long := func(st step) step {
		st.command = "SKEIN_RELEASE_TO_UPGRADE=$(test/release/provide 76719064) SKEIN_SWARM_PACKAGES=$(test/release/provide swarm) " + st.command + " -long=true"
		return st
	}
	firstPage := machineCases("machines", "the first page of the manual on three machines with firewalls, and bad machines", "cluster", "bad")
	firstPage.inputs = append(firstPage.inputs, "docs/start/getting-started.md", "docs/example")
	tutorial := long(machineCases("machines-tutorial", "the tutorial on a clean machine", "tutorial"))
	tutorial.inputs = append(tutorial.inputs, tutorialInputs...)
	historyCount := s.of(1)
	histories := long(machineCases("machines-histories", fmt.Sprintf("random lives of a cluster, with interrupted commands: %d", historyCount), "histories"))
	histories.command += fmt.Sprintf(" -histories %d", historyCount)
	steps := []step{
		firstPage,
		tutorial,
		long(machineCases("machines-upgrade", "three machines of release 76719064 are upgraded under traffic", "upgrade")),
		histories,
		{
			name:     "clone",
			about:    "a build from a git URL, with Go alone, runs the tutorial and sets up a machine",
			command:  "test/release/from-clone",
			inputs:   slices.Concat(packagingInputs, tutorialInputs, []string{"cmd/install"}),
			evidence: goTests("TestPages/tutorial", "TestInstalledFromClone"),
		},
	}
	if s >= thoroughScale {
		steps = append(steps, long(machineCases("machines-long", "reboots under traffic, killed commands, a move from Swarm, a restore",
			"cluster", "bad", "private", "limit", "twins", "migration", "restore")))
	}
	return inLane(laneMachines, steps)
}

// machineCases returns a step of test/machines, which installs the .deb of the release.
func machineCases(name, about string, cases ...string) step {
	st := step{
		name:    name,
		about:   about + "; from the .deb",
		command: fmt.Sprintf("test/run ./test/machines -v -count=1 -timeout 0 -run '^TestMachines$/^(%s)$'", strings.Join(cases, "|")),
		inputs:  slices.Clone(packagingInputs),
	}
	for _, name := range cases {
		st.evidence = append(st.evidence, goTests("TestMachines/"+name)...)
	}
	return st
}

func inLane(l lane, steps []step) []step {
	for i := range steps {
		steps[i].lane = l
	}
	return steps
}
