// Command report runs go test with its arguments, prints what go test would, and accounts for the tests that skip. test/run calls it.
package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	args := os.Args[1:]
	has := func(flag string) bool {
		return slices.ContainsFunc(args, func(a string) bool {
			name, value, _ := strings.Cut(strings.TrimLeft(a, "-"), "=")
			return strings.HasPrefix(a, "-") && name == flag && value != "false"
		})
	}
	if !slices.ContainsFunc(args, func(a string) bool { return a == "." || strings.HasPrefix(a, "./") || strings.HasPrefix(a, "skein/") }) {
		args = append([]string{"./..."}, args...)
	}
	cmd := exec.Command("go", append([]string{"test", "-json", "-timeout=30m"}, args...)...)
	if has("race") {
		// The detector needs C. By default it makes each program sleep for a second at its end.
		known, err := filepath.Abs("test/report/races.txt")
		if err != nil {
			log.Fatal(err)
		}
		cmd.Env = append(os.Environ(), "CGO_ENABLED=1", fmt.Sprintf("GORACE=atexit_sleep_ms=0 suppressions=%q %s", known, os.Getenv("GORACE")))
	}
	r := &report{out: os.Stdout, strict: os.Geteuid() == 0 && !has("short"), verbose: has("v") || has("bench") || has("list")}
	if err := r.run(cmd); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}

// run reports on a go test -json.
func (r *report) run(cmd *exec.Cmd) error {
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
	return errors.Join(err, r.summarize())
}
