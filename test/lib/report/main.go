// Command report runs one tier of the tests, prints what go test would, and accounts for the tests that skip. test/run calls it.
// With -needs it only prints the arguments for test/setup.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"skein/test/lib/privileges"
	"skein/test/lib/tier"
)

// errRunFailed needs no message: the summary has given the cause.
var errRunFailed = errors.New("the run has failed")

func main() {
	err := runRequest(os.Args[1:])
	if err == nil {
		return
	}

	if !errors.Is(err, errRunFailed) {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
	}
	os.Exit(1)
}

func runRequest(args []string) error {
	asked, err := parseRequest(args)
	if err != nil {
		return err
	}
	packages, err := asked.packages()
	if err != nil {
		return err
	}
	batches := batchesOf(asked.tier, packages)
	if len(batches) == 0 {
		return fmt.Errorf("%s has no tests in the tier %q: check the name, or leave out -tier to run all of its tests", strings.Join(asked.patterns, " "), asked.tier)
	}
	if asked.has("needs") {
		fmt.Println(strings.Join(needsOf(asked.tier, packages, asked.has("long"), asked.value("run")), " "))
		return nil
	}
	env, err := environment(asked)
	if err != nil {
		return err
	}

	noSetup := privileges.CheckSetup()
	r := &report{
		out:      os.Stdout,
		strict:   noSetup == nil && !asked.has("short"),
		noSetup:  noSetup,
		verbose:  asked.has("v") || asked.has("bench") || asked.has("list"),
		failFast: asked.has("failfast"),

		laterTiers: tiersAfter(asked.tier),
	}

	goTest := []string{"test", "-json", "-timeout=30m", fmt.Sprint("-p=", packagesAtOnce(asked.tier))}
	if noSetup != nil {
		fmt.Println("Some tests may be left out, because", noSetup)

		// Go's test cache sees neither privileges nor installed programs, and would repeat these skips once their cause is gone.
		goTest = append(goTest, "-count=1")
	}

	var commands []*exec.Cmd
	for _, b := range batches {
		cmd := exec.Command("go", slices.Concat(goTest, b.arguments(), asked.flags)...)
		cmd.Env = env
		commands = append(commands, cmd)
		r.progress.total += len(b.packages)
	}

	stop := r.progress.printEvery(os.Stderr, 30*time.Second)
	err = r.run(commands...)
	stop()

	// The checkout may be read-only, or belong to somebody else.
	if passed := r.summarize(err, os.TempDir()); !passed {
		return errRunFailed
	}
	return nil
}

// packagesAtOnce is more than the processors, because many tests mostly wait.
func packagesAtOnce(running tier.Tier) int {
	processors := runtime.GOMAXPROCS(0)
	if running == tier.Quick {
		// Four of its first packages wait for a minute or more, and have only one real cluster between them.
		return processors + 3
	}
	return processors + 1
}

func environment(asked request) ([]string, error) {
	env := append(os.Environ(), tier.RunnerVariable+"="+string(asked.tier))
	if asked.tier == tier.Quick && os.Getenv("GOGC") == "" {
		// Most tests make much garbage and keep little. Those that start a daemon or a supervisor take this back for it.
		env = append(env, "GOGC=400")
	}

	if !asked.has("race") {
		return env, nil
	}

	// The detector needs C. By default it makes each program sleep for a second at its end.
	suppressions, err := filepath.Abs("test/lib/report/races.txt")
	options := fmt.Sprintf("GORACE=atexit_sleep_ms=0 suppressions=%q %s", suppressions, os.Getenv("GORACE"))
	return append(env, "CGO_ENABLED=1", options), err
}

// run reports on calls of go test -json, one after the other.
func (r *report) run(commands ...*exec.Cmd) (err error) {
	for _, cmd := range commands {
		err = errors.Join(err, r.follow(cmd))
		if err != nil && r.failFast {
			break
		}
	}

	if r.recap != "" {
		r.print("\nLast messages of the failed tests:\n" + r.recap)
	}
	return err
}

func (r *report) follow(cmd *exec.Cmd) error {
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	err = r.read(events)
	events.Close() // after an error nobody reads on
	if failed := cmd.Wait(); failed != nil {
		err = errors.Join(err, fmt.Errorf("go test: %w", failed))
	}
	return err
}
