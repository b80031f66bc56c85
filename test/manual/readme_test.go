package manual

import (
	"os"
	"slices"
	"strings"
	"testing"

	"skein/test/manual/shown"
)

// firstOutputOf returns the lines of output that a file shows where it first has the command.
func firstOutputOf(t *testing.T, file, line string) []string {
	page, err := os.ReadFile(file)
	check(t, err)
	blocks, err := commandBlocks(string(page))
	check(t, err)
	for _, c := range slices.Concat(blocks...) {
		if c.line == line && c.output != "" {
			return strings.Split(strings.TrimSpace(c.output), "\n")
		}
	}
	t.Fatalf("%s shows no output of %q", file, line)
	return nil
}

// TestReadmeShowsTheTutorialsDeploy keeps README's output true without a cluster of its own, since TestPages runs the tutorial.
func TestReadmeShowsTheTutorialsDeploy(t *testing.T) {
	remaining := firstOutputOf(t, "../../docs/start/tutorial.md", "skein deploy")
	for _, line := range firstOutputOf(t, "../../README.md", "skein deploy") {
		if line == "" || line == shown.Omission {
			continue
		}
		at := slices.Index(remaining, line)
		if at < 0 {
			t.Fatalf("README.md shows a line that the tutorial's first deploy lacks, or has in another order: %s", line)
		}
		remaining = remaining[at+1:]
	}
}
