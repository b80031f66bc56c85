package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// A unitPlace returns the command that runs a test binary's command line there, in the folder dir.
type unitPlace func(g *guest, dir string, words []string) []string

func unitOnHost(_ *guest, _ string, words []string) []string { return words }

func unitInContainer(g *guest, dir string, words []string) []string {
	return g.inContainer(dir, append([]string{"/init", "in-leaf"}, words...)...)
}

// unitChecks run the test binaries that were brought along.
func unitChecks(prefix string, place unitPlace) []check {
	var list []check
	_ = filepath.WalkDir("/unit", func(binary string, entry os.DirEntry, err error) error {
		if err == nil && entry.Name() == "unit.test" {
			name := prefix + strings.TrimPrefix(filepath.Dir(binary), "/unit/")
			list = append(list, check{name, func(g *guest) error { return runUnit(g, binary, place) }})
		}
		return nil
	})
	return list
}

// skippedTest matches a skipped test with the line before it, which is its reason.
var skippedTest = regexp.MustCompile(`(?m)^ *(.*)\n--- SKIP: (\S+)`)

func runUnit(g *guest, binary string, place unitPlace) error {
	// The guest has no udev, which would offer their device files before the modules are loaded.
	if err := script("modprobe loop; modprobe tun"); err != nil {
		return err
	}

	dir := filepath.Dir(binary)
	words := place(g, dir, []string{binary, "-test.v", "-test.timeout=3m", "-test.run=" + read("/etc/vm-unit")})
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir = dir
	cmd.WaitDelay = 3 * time.Second
	said, err := cmd.CombinedOutput()
	output := string(said)

	g.note("%d passed", strings.Count(output, "\n--- PASS"))
	for _, match := range skippedTest.FindAllStringSubmatch(output, -1) {
		g.note("skipped %s (%s)", match[2], match[1])
	}
	if err != nil {
		// After a timeout, the stacks of all goroutines would push out the failures.
		if strings.Contains(output, "panic: test timed out") {
			output, _, _ = strings.Cut(output, "\ngoroutine ")
		}
		return fmt.Errorf("%w\n%s", err, brief(output))
	}
	return nil
}
