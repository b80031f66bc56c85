package main

import (
	_ "embed"
	"fmt"
	"math"
	"slices"
	"strings"

	"skein/test/lib/seeds"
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
	// server names what the step must reach outside this machine, if anything: see exitUnavailable.
	server string
	// isSeeded marks a step that plays random histories, and so takes part in a search.
	isSeeded bool
	// testsEveryBinary marks a step that runs again after any fix. The others keep a pass on an earlier binary of the same version.
	testsEveryBinary bool
}

// A lane is a queue of steps that run one after the other.
type lane int

const (
	// laneAlone is for steps that keep all processors busy, or need them free. They run first, with nothing beside them.
	laneAlone lane = iota
	// Two upgrade tests would take the same name for their cluster, so they must share a lane.
	laneClusters
	laneMachines
	laneManual
)

// concurrentLanes run side by side, because their steps mostly wait.
var concurrentLanes = []lane{laneClusters, laneMachines, laneManual}

const buildStep = "build"

// releasedCommits has a line for each release, the oldest first. test/setup builds them.
//
//go:embed commits.txt
var releasedCommits string

// formerReleases returns the commits by the short names that test/setup knows.
func formerReleases() (commits []string) {
	for commit := range strings.FieldsSeq(releasedCommits) {
		commits = append(commits, commit[:8])
	}
	return commits
}

// scale multiplies seeds, minutes and rounds. It never decides which cases run.
type scale float64

func (s scale) of(size int) int { return max(1, int(math.Round(float64(size)*float64(s)))) }

// allSteps returns the steps of a release or of a search, the build first.
func allSteps(o options) []step {
	steps := releaseSteps(o)
	if o.search {
		steps = slices.DeleteFunc(steps, func(st step) bool { return !st.isSeeded && st.name != buildStep })
	}

	// With other flags than the tests have, a step would compile all packages again.
	for i := range steps {
		steps[i].command = ". test/flags; " + steps[i].command
	}
	return steps
}

// recipePattern matches the pages of docs/frameworks. They have a step of their own, in which they run one at a time.
const recipePattern = "django|rails|laravel|nextjs|wordpress"

func releaseSteps(o options) []step {
	build := step{
		name:    buildStep,
		about:   "builds the release",
		command: fmt.Sprintf(`go run ./cmd/release -version %s -arch %s -clients %s -o "$SKEIN_TEST_RELEASE"`, quote(o.version), quote(o.archs), quote(o.clients)),
	}
	prepare := step{
		name:    "prepare",
		about:   "installs the tests' tools and builds the former releases, so that no later step compiles beside a cluster",
		command: ". test/setup base kernel machines netplan swarm postgresql apps real-apps python plugins registry balancers replicated uploads standins redis traefik browser vite docker-peer places last-release " + strings.Join(formerReleases(), " "),
	}
	suites := step{
		name:    "suites",
		about:   "the tests that CI leaves to the release, apart from TestMachines",
		command: "test/run -tier=release -count=1 -timeout 0 -skip='^TestMachines$'",

		testsEveryBinary: true,
	}
	// machines-tutorial follows the tutorial with this binary, and clone runs its script.
	manual := step{
		name:     "manual",
		about:    "the commands of the manual's pages, also of the slow ones that CI leaves out",
		command:  "test/run ./test/manual -v -count=1 -timeout 0 -run '^TestPages$' -skip '^TestPages$/^(tutorial|" + recipePattern + ")$' -long",
		lane:     laneManual,
		inputs:   []string{"docs/start", "docs/guides", "docs/operate", "docs/reference", "docs/example", "test/manual"},
		evidence: goTests("TestPages/backups", "TestPages/volumes", "TestPages/uploads"),
	}
	frameworks := step{
		name:     "frameworks",
		about:    "each framework's Compose file scales, ships, rolls back and restores on three nodes, under traffic",
		command:  "test/run ./test/manual -v -count=1 -timeout 0 -parallel 1 -run '^TestPages$/^(" + recipePattern + ")$' -long",
		lane:     laneManual,
		inputs:   []string{"docs/frameworks", "test/manual"},
		evidence: goTests("TestPages/django", "TestPages/rails", "TestPages/laravel", "TestPages/nextjs", "TestPages/wordpress"),
	}
	lastReleaseTests := step{
		name:     "last-release-tests",
		about:    "the last release's own manual passes with this binary",
		command:  `test/release/last-release-tests "$SKEIN_TEST_BINARY"`,
		lane:     laneManual,
		inputs:   []string{"test/release/last-release-tests", "test/release/commits.txt", "test/release/accepted"},
		evidence: []string{"ok  \tskein/test/manual\t"},

		testsEveryBinary: true,
	}
	return slices.Concat(
		[]step{build, prepare, checkVulnerabilities()},
		sourceSteps(o),
		pairSteps(),
		[]step{suites, manual, frameworks, lastReleaseTests, kernelStep()},
		demoSteps(),
		smallGuestSteps(),
		clusterSteps(o),
		machineSteps(o),
	)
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
func sourceSteps(o options) []step {
	controlSeeds := o.size().of(300)
	control := simulation("simulation", "the control plane", "./test/inproc/sim/world -seeds 0", "TestSeeds")
	// The test replays the seeds that have failed, and knows which still do. The program plays the new ones on all processors.
	control.command += fmt.Sprintf("; go run ./test/inproc/sim -new -seeds %d -from %d", controlSeeds, o.firstSeed)
	control.evidence = append(control.evidence, fmt.Sprintf("%d histories from seed %d: 0 failed", controlSeeds, o.firstSeed))
	return []step{
		control,
		simulation("simulation-data", "volumes, standby copies, rollouts and teams",
			fmt.Sprintf("./test/inproc/sim/data -seeds %d -shapes %d -teams %d -zones %d -from %d",
				o.size().of(150), o.size().of(300), o.size().of(30), o.size().of(30), o.firstSeed),
			"TestHistories", "TestDatabaseHistories", "TestSurvivalHistories", "TestStorageHistories", "TestRollouts", "TestShapeHistories", "TestTeamHistories", "TestRolloutScripts"),
		simulation("simulation-machines", "machine commands",
			fmt.Sprintf("./cmd/cli/machine -seeds %d -seed %d", o.size().of(500), o.firstSeed), "TestHistories"),
		simulation("simulation-orchestrator", "the orchestrator",
			fmt.Sprintf("./manager/orchestrator -seeds %d -from %d", o.size().of(250), o.firstSeed), "TestSimulation"),
		simulation("simulation-members", "member sets",
			fmt.Sprintf("./manager/feature/deploy -member-seeds %d -from %d", o.size().of(50), o.firstSeed), "TestMembersUnderRandomHistories"),
		simulation("simulation-backups", "the retention of backups",
			fmt.Sprintf("./manager/volumes/history -histories %d -from %d", o.size().of(1000), o.firstSeed), "TestRandomHistories"),
	}
}

func simulation(name, subject, packageAndFlags string, tests ...string) step {
	return step{
		name:     name,
		about:    "seeded histories of " + subject + "; from the source",
		command:  fmt.Sprintf("test/run %s -v -count=1 -timeout 0 -run '^(%s)$'", packageAndFlags, strings.Join(tests, "|")),
		inputs:   []string{seeds.ListPath, "test/lib/known", "test/inproc/sim/data/testdata"},
		evidence: goTests(tests...),
		isSeeded: true,
	}
}

// pairSteps play every short history with two events. That takes an hour or more, and a run that is interrupted repeats only one part.
func pairSteps() (steps []step) {
	const parts = 11 // Being prime, it gives each part all kinds of events and delays.

	for part := 1; part <= parts; part++ {
		steps = append(steps, step{
			name:  fmt.Sprint("pairs-", part),
			about: fmt.Sprintf("every rollout with two further events, part %d of %d; from the source", part, parts),
			command: fmt.Sprintf(
				"test/run ./test/inproc/sim/data -v -count=1 -timeout 0 -run '^TestEnumeratedHistories$' -events 2 -parts %d -part %d", parts, part),
			inputs:   []string{"test/inproc/sim/data", "test/lib/known"},
			evidence: goTests("TestEnumeratedHistories"),
		})
	}
	return steps
}

func kernelStep() step {
	const checks = `^(layers |plain |cluster |WireGuard|delegated |partly )`
	return step{
		name:     "old-kernel",
		about:    "Debian 12's kernel in QEMU: all checks but those of storage drivers",
		command:  `. test/setup base kernel; go run ./test/vm -skein "$SKEIN_TEST_BINARY" -timeout 20m -run ` + quote(checks),
		evidence: []string{"PASS plain bridge network", "PASS layers 30 run", "PASS cluster service"},
	}
}

// demoSteps run README's first command where newcomers try it.
func demoSteps() (steps []step) {
	places := []struct{ name, about string }{
		{"privileged", "in a privileged container of Docker, in a checkout of another owner"},
		{"unprivileged", "as root with a container's default capabilities"},
		{"firewall", "on a Debian with busybox and ufw, in a copy without .git"},
		{"user", "as an ordinary user"},
	}
	for _, place := range places {
		steps = append(steps, step{
			name:     "demo-" + place.name,
			about:    "test/demo " + place.about + "; from the source",
			command:  "test/release/places/run " + place.name + " test/demo",
			inputs:   []string{"test/demo", "test/flags", "test/toolexec", "test/modules", "test/lib/privileges", "test/setup", "test/unpack", "test/vm", "test/release/places", ".ci/packages"},
			evidence: []string{"PASS " + place.name + " test/demo"},
		})
	}

	return append(steps, step{
		name:     "demo-cgroup-v2",
		about:    "the demo in a guest with only cgroup v2, and in a container there",
		command:  `. test/setup base kernel; go run ./test/vm -skein "$SKEIN_TEST_BINARY" -timeout 30m -run '^demo '`,
		inputs:   []string{"test/vm"},
		evidence: []string{"PASS demo "},
	})
}

func smallGuestSteps() []step {
	const guest = `. test/setup base kernel apps; go run ./test/vm -small -skein "$SKEIN_TEST_BINARY" -timeout 80m`
	return []step{{
		name:     "small-guest-scale",
		about:    "a guest with 1 GB: the database survives too many replicas",
		command:  guest + " -run scale",
		evidence: []string{"PASS small scale"},
	}, {
		name:     "small-guest-connections",
		about:    "a guest with 1 GB and the kernel's defaults takes 30,000 short connections",
		command:  guest + " -run connections -icount",
		lane:     laneManual, // Its clock does not notice a busy host.
		evidence: []string{"PASS small connections by name", "PASS small connections by route"},
	}}
}

func lastRelease() string {
	releases := formerReleases()
	return releases[len(releases)-1]
}

// formerBinary is valid after ". test/setup COMMIT".
func formerBinary(commit string) string { return `"$SKEIN_RELEASE_` + commit + `/skein"` }

// upgradeStep runs a test of test/data with former releases.
func upgradeStep(name, about, test string) step {
	return step{
		name:     name,
		about:    about,
		command:  "test/run ./test/data -v -count=1 -run '^" + test + "$'",
		evidence: goTests(test),
	}
}

func chaosCommand(size scale) string {
	return fmt.Sprintf(`go run ./test/soak chaos -name relc -binary "$SKEIN_TEST_BINARY" -minutes %d`, size.of(3))
}

func powerCommand(size scale) string {
	return fmt.Sprintf(`go run ./test/soak power -name relp -binary "$SKEIN_TEST_BINARY" -rounds %d -rot %d`, size.of(10), size.of(3))
}

func clusterSteps(o options) []step {
	// This runs alone. Its cluster has no node.down-grace, so a daemon that takes three seconds to restart loses its tasks.
	chaos := step{
		name:     "chaos",
		about:    "random faults on five nodes under traffic",
		command:  soakSeeds(seeds.Chaos, o, chaosCommand),
		isSeeded: true,
	}

	// This runs alone too. A manager gets two seconds to list tens of thousands of configs, and ten to rejoin.
	power := step{
		name:     "power",
		about:    "power cuts of all managers, and damaged files",
		command:  soakSeeds(seeds.Power, o, powerCommand),
		isSeeded: true,
	}

	// So does this. It fills both processors, and the requests of a starved visitor fall as if the new version failed them.
	verdicts := step{
		name:     "verdicts",
		about:    "gunicorn, routed and behind nginx: 20 bad deploys of each layout are rolled back, and none of 100 good ones",
		command:  "test/run ./test/apps -v -count=1 -timeout 0 -run '^TestVerdictsOnAnswers$' -bad 20 -good 100 -stacks 5 -error-span 5s",
		evidence: goTests("TestVerdictsOnAnswers"),
	}

	rolling := upgradeStep("upgrade", "a cluster of the last release is upgraded under traffic, and goes back", "TestUpgrade")
	rolling.testsEveryBinary = true
	steps := []step{rolling}
	for _, commit := range formerReleases() {
		state := upgradeStep("state-"+commit, "the state and the backup of that release open whole, with one manager and with three", "TestStateOfRelease")
		state.command = ". test/setup " + commit + "; " + state.command + " -former " + formerBinary(commit)
		steps = append(steps, state)
	}
	steps = append(steps, step{
		name:    "downgrade",
		about:   "the last release takes its cluster back after a crash of this one",
		command: ". test/setup " + lastRelease() + `; go run ./test/soak chaos back -name relb -binary "$SKEIN_TEST_BINARY" ` + formerBinary(lastRelease()),
	}, step{
		name:     "generated-releases",
		about:    "every generated release has its recorded verdict; from the source",
		command:  "test/run ./manager/feature/deploy -v -count=1 -timeout 0 -run '^TestMatrix$' -whole-matrix",
		evidence: goTests("TestMatrix"),
	}, step{
		name:     "pauses",
		about:    "each kind of node pauses for up to 10 s, near and far, and loses nothing",
		command:  "test/run ./test/anywhere -v -count=1 -timeout 0 -run '^TestPauses$' -all-pauses",
		evidence: goTests("TestPauses"),
	}, step{
		name:     "tunnels",
		about:    "the tunnels of an encrypted cluster work again after each of 100 power cuts, and after changes of roles beside pauses",
		command:  "test/run ./test/anywhere -v -count=1 -timeout 0 -run '^TestPowerCuts$' -power-cuts 100 -role-changes 20",
		evidence: goTests("TestPowerCuts"),
	}, step{
		name:     "back-to-back",
		about:    "commands that scripts run back to back find each other's effects, ten times through each kind of node",
		command:  "test/run ./test/data -v -count=1 -timeout 0 -run '^TestBackToBackCommands$' -repeats 10",
		evidence: goTests("TestBackToBackCommands"),
	}, step{
		name:     "zero-downtime",
		about:    "a busy web app with default settings: good releases lose no request, and bad ones are stopped",
		command:  "test/run ./test/apps -v -count=1 -timeout 0 -run '^TestZeroDowntime$' -all-scenarios",
		evidence: goTests("TestZeroDowntime"),
	})
	return append([]step{chaos, power, verdicts}, inLane(laneClusters, steps)...)
}

// packagingInputs decide what a machine gets beside the binary. The .deb's own checksum will not do: it changes with each page of the manual.
var packagingInputs = []string{"cmd/release"}

var tutorialInputs = []string{"docs/start/tutorial.md", "docs/example", "test/manual/start/tutorial.sh"}

func machineSteps(o options) []step {
	firstPage := machineCases("machines", "the first page of the manual on three machines with firewalls, reboots under traffic, killed commands, and bad machines", "cluster", "bad")
	firstPage.inputs = append(firstPage.inputs, "docs/start/getting-started.md", "docs/example")
	tutorial := machineCases("machines-tutorial", "the tutorial on a clean machine", "tutorial")
	tutorial.inputs = append(tutorial.inputs, tutorialInputs...)
	operate := machineCases("machines-operate", "the manual's pages on machines and disaster recovery", "machines-page", "recovery-page")
	operate.inputs = append(operate.inputs, "docs/operate/machines.md", "docs/operate/recovery.md")
	historyCount := o.size().of(1)
	histories := machineCases("machines-histories", fmt.Sprintf("random lives of a cluster, with interrupted commands: %d", historyCount), "histories")
	histories.command += fmt.Sprintf(" -histories %d -from %d", historyCount, o.firstSeed)
	histories.inputs = append(histories.inputs, seeds.ListPath)
	histories.isSeeded = true

	steps := []step{
		firstPage,
		tutorial,
		operate,
		machineCases("machines-slow-upgrade", "an upgrade in which a daemon takes long to start", "slow-upgrade"),
		histories,
		{
			name:     "clone",
			about:    "a build from a git URL, with Go alone, runs the tutorial and sets up a machine",
			command:  "test/release/from-clone",
			inputs:   slices.Concat(packagingInputs, tutorialInputs, []string{"cmd/install"}),
			evidence: goTests("TestPages/tutorial", "TestInstalledFromClone"),
		},
		machineCases("machines-long", "a private network, the removal of a machine with data, a move from Swarm, a restore, a larger disk",
			"private", "removal", "limit", "twins", "migration", "restore", "larger-disk", "shrinking"),
		machineCases("machines-addresses", "a floating address, and machines whose addresses change", "floating", "addresses"),
		machineCases("machines-nat", "machines behind 1:1 NAT with security groups, as on AWS", "nat-groups", "nat-lone", "nat-outsiders", "nat-former"),
	}

	// This runs alone. Beside a busy cluster any daemon may start slowly, which is the case of machines-slow-upgrade.
	upgrade := machineCases("machines-upgrade", "three machines of the last release are upgraded under traffic, and keep their containers", "upgrade")
	upgrade.inputs = append(upgrade.inputs, "test/release/commits.txt")
	upgrade.testsEveryBinary = true
	return append(inLane(laneMachines, steps), upgrade)
}

// machineCases returns a step of test/machines, which installs the .deb of the release.
func machineCases(name, about string, cases ...string) step {
	st := step{
		name:    name,
		about:   about + "; from the .deb",
		command: fmt.Sprintf("test/run ./test/machines -v -count=1 -timeout 0 -run '^TestMachines$/^(%s)$' -long", strings.Join(cases, "|")),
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
