package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestOverallVerdict(t *testing.T) {
	for _, c := range []struct {
		steps []verdict
		want  verdict
	}{
		{[]verdict{passed, passed}, passed},
		{[]verdict{passed, passedEarlier}, passed},
		{[]verdict{passed, notRun}, incomplete},
		{[]verdict{notRun, passed}, incomplete},
		{[]verdict{passed, failed}, failed},
		{[]verdict{failed, notRun}, failed},
		{[]verdict{notRun, failed}, failed},
		{[]verdict{passed, "from a later version"}, incomplete},
		{nil, incomplete},
	} {
		if got := overallVerdict(c.steps); got != c.want {
			t.Errorf("%q: got %q, want %q", c.steps, got, c.want)
		}
	}
}

// fakeBuild writes a release whose binary has the text of $CODE, and whose package has that of $DOCS.
const fakeBuild = `cd "$SKEIN_TEST_RELEASE"; echo $CODE >skein; echo $DOCS >skein.deb
printf '{"Version":"1.0.%s","Files":[{"Name":"skein","Arch":"` + runtime.GOARCH + `","Format":"binary","SHA256":"%s"}]}' "${PATCH:-0}" $(sha256sum <skein | cut -c-64) >release.json
sha256sum skein skein.deb release.json >SHA256SUMS`

// attempt is one call of the program, on a release with the steps build, chaos and machines.
// Its fields say how source and flags differ from the first commit's.
type attempt struct {
	code, docs, packaging string
	patchVersion          string
	chaosFlag             string
	only                  string
	failing               string // the name of a step
	damagesPackage        bool   // before the run

	wantRan string
	want    verdict
}

func (a attempt) check(t *testing.T, dir string) (report string) {
	t.Helper()
	trace := filepath.Join(t.TempDir(), "trace")
	for name, value := range map[string]string{"CODE": a.code, "DOCS": a.docs, "PATCH": a.patchVersion, "FAILING": a.failing, "TRACE": trace} {
		t.Setenv(name, value)
	}
	steps := []step{
		{name: buildStep, command: fakeBuild},
		{name: "chaos", command: "true " + a.chaosFlag},
		{name: "machines", command: `test -f "$SKEIN_TEST_BINARY"`, lane: laneMachines, inputs: []string{"packaging"}, testsEveryBinary: true},
	}
	for i, st := range steps {
		steps[i].command = `echo ` + st.name + ` >>"$TRACE"; [ "$FAILING" != ` + st.name + ` ]; ` + st.command
	}
	only, err := chooseSteps(steps, a.only)
	must(t, err)
	if a.damagesPackage {
		must(t, os.WriteFile(filepath.Join(dir, "skein.deb"), []byte("damaged"), 0o600))
	}
	src := source{commit: "commit-" + a.code, digest: a.code + a.docs + a.packaging + a.patchVersion, inputDigests: map[string]string{"packaging": a.packaging}}
	r := &run{options: options{dir: dir, scale: 1, only: only}, steps: steps, source: src, seedList: os.DevNull, progress: io.Discard}
	must(t, r.all(t.Context()))
	report, err = r.writeReport()
	must(t, err)

	ran, _ := os.ReadFile(trace) // It is missing if nothing ran.
	if got := strings.Join(strings.Fields(string(ran)), " "); got != a.wantRan {
		t.Errorf("ran %q, want %q", got, a.wantRan)
	}
	if title := ": " + string(a.want) + " at scale 1\n"; r.verdict() != a.want || !strings.Contains(report, title) {
		t.Errorf("want the verdict %q, got %q and the report\n%s", a.want, r.verdict(), report)
	}
	return report
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestTwoRunsKeepEachOthersResults(t *testing.T) {
	dir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, logsDir), 0o700))
	first := &run{options: options{dir: dir}, results: results{}}
	second := &run{options: options{dir: dir}, results: results{}}
	must(t, first.save("chaos", result{Verdict: failed}))
	must(t, second.save("machines", result{Verdict: passed}))

	stored, err := loadResults(filepath.Join(dir, resultsName))
	must(t, err)
	if stored["chaos"].Verdict != failed || stored["machines"].Verdict != passed {
		t.Errorf("got %+v, want the results of both runs", stored)
	}
}

func TestResume(t *testing.T) {
	const all = "build chaos machines"
	good := attempt{wantRan: all, want: passed}
	for name, attempts := range map[string][]attempt{
		"nothing has changed":             {good, {want: passed}},
		"a commit to the docs":            {good, {docs: "2", wantRan: "build", want: passed}},
		"another binary":                  {good, {code: "2", wantRan: "build machines", want: passed}},
		"another version":                 {good, {patchVersion: "1", wantRan: all, want: passed}},
		"a fix repeats the failed step":   {{failing: "chaos", wantRan: all, want: failed}, {code: "2", wantRan: all, want: passed}},
		"a fix does not excuse a failure": {{failing: "chaos", wantRan: all, want: failed}, {code: "2", only: "build,machines", wantRan: "build machines", want: failed}},
		"other arguments":                 {good, {chaosFlag: "-minutes 9", wantRan: "chaos", want: passed}},
		"another input":                   {good, {packaging: "2", wantRan: "build machines", want: passed}},
		"a package was changed":           {good, {damagesPackage: true, wantRan: "build", want: passed}},
		"a failure stops no other step":   {{failing: "chaos", wantRan: all, want: failed}, {wantRan: "chaos", want: passed}},
		"a failed build tests nothing":    {good, {code: "2", failing: "build", wantRan: "build", want: failed}},
		"chosen steps are not all":        {{only: "build,chaos", wantRan: "build chaos", want: incomplete}, {wantRan: "machines", want: passed}},
		"a chosen step runs again":        {good, {only: "chaos", failing: "chaos", wantRan: "chaos", want: failed}},
		"chosen steps on a stale release": {good, {code: "2", only: "chaos", wantRan: "chaos", want: incomplete}},
		"some steps test every binary":    {good, {code: "2", only: "build,chaos", wantRan: "build chaos", want: incomplete}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for _, a := range attempts {
				a.check(t, dir)
			}
		})
	}
}

func TestASecondTryDoesNotHideAFailure(t *testing.T) {
	dir := t.TempDir()
	attempt{failing: "chaos", wantRan: "build chaos machines", want: failed}.check(t, dir)
	report := attempt{wantRan: "chaos", want: passed}.check(t, dir)
	if !strings.Contains(report, "| chaos | passed, but failed before (1×) |") {
		t.Errorf("the report is\n%s", report)
	}
	_, err := os.Stat(filepath.Join(dir, logsDir, "chaos.failure-1.log"))
	must(t, err)
}

func TestAFixKeepsEarlierPassesWithTheirCommitsAndFailures(t *testing.T) {
	dir := t.TempDir()
	attempt{code: "1", failing: "chaos", wantRan: "build chaos machines", want: failed}.check(t, dir)
	attempt{code: "2", failing: "machines", wantRan: "build chaos machines", want: failed}.check(t, dir)
	report := attempt{code: "3", wantRan: "build machines", want: passed}.check(t, dir)

	for _, line := range []string{
		`- Steps that have passed only on an earlier binary: 1 of 3`,
		`\| chaos \| passed on an earlier binary, but failed before \(1×\) \| \w+ \| commit-2 \|`,
		`\| machines \| passed, but failed before \(1×\) \| \w+ \| commit-3 \|`,
	} {
		if !regexp.MustCompile(line).MatchString(report) {
			t.Errorf("the report lacks %s:\n%s", line, report)
		}
	}

	for _, log := range []string{"chaos.failure-1.log", "machines.failure-1.log"} {
		_, err := os.Stat(filepath.Join(dir, logsDir, log))
		must(t, err)
	}
}

func TestTheStepsThatTestEveryBinary(t *testing.T) {
	var got []string
	for _, st := range allSteps(options{scale: 1}) {
		if st.testsEveryBinary {
			got = append(got, st.name)
		}
	}

	want := []string{"suites", "last-release-tests", "upgrade", "machines-upgrade"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAStepNeedsItsEvidence(t *testing.T) {
	for _, c := range []struct {
		command    string
		wantPassed bool
	}{
		{"echo '--- PASS: TestA (1s)'", true},
		{"echo '--- PASS: TestA (1s)'; exit 1", false},
		{"echo '--- PASS: TestAB (1s)'", false},
		{"echo 'no tests to run' # --- PASS: TestA (1s)", false},
	} {
		err := execute(t.Context(), step{command: c.command, evidence: goTests("TestA")}, nil, filepath.Join(t.TempDir(), "log"))
		if (err == nil) != c.wantPassed {
			t.Errorf("%s: got %v", c.command, err)
		}
	}
}

func TestAnInterruptedStepHasNotPassed(t *testing.T) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGUSR1)
	defer stop()
	// As the programs of test/soak do, this step exits with 0 when it is told to end.
	polite := step{name: "chaos", command: `trap 'exit 0' TERM; kill -USR1 $PPID; while :; do sleep 0.01 || :; done`}
	t.Setenv("CODE", "1")
	t.Setenv("DOCS", "1")
	r := &run{options: options{dir: t.TempDir(), scale: 1}, steps: []step{{name: buildStep, command: fakeBuild}, polite}, progress: io.Discard}
	must(t, r.all(ctx))
	if got := r.verdict(); got != incomplete {
		t.Errorf("got %q", got)
	}
}

func TestStepsNameWhatExists(t *testing.T) {
	seen := map[string]bool{}
	for _, st := range allSteps(options{scale: 1}) {
		if seen[st.name] {
			t.Errorf("two steps are called %s", st.name)
		}
		seen[st.name] = true
		for _, input := range st.inputs {
			if _, err := os.Stat(filepath.Join("../..", input)); err != nil {
				t.Errorf("step %s: %v", st.name, err)
			}
		}
	}
}

func TestEachCaseOfMachinesRunsOnce(t *testing.T) {
	source, err := os.ReadFile("../machines/firstpage_test.go")
	must(t, err)
	cases := regexp.MustCompile(`t\.Run\("([\w-]+)"`).FindAllStringSubmatch(string(source), -1)
	if len(cases) == 0 {
		t.Fatal("found no case of TestMachines")
	}

	for _, found := range cases {
		name := "TestMachines/" + found[1]
		var runBy []string
		for _, st := range allSteps(options{scale: 1}) {
			if slices.Contains(st.evidence, goTests(name)[0]) {
				runBy = append(runBy, st.name)
			}
		}
		if len(runBy) != 1 {
			t.Errorf("%s is run by the steps %v, want one", name, runBy)
		}
	}
}
