package main

import (
	"io"
	"os"
	"strings"
	"testing"
)

func TestNoReleasePassesWithoutTheDatabase(t *testing.T) {
	t.Setenv("CODE", "1")
	t.Setenv("DOCS", "1")
	for command, want := range map[string]verdict{"exit 0": passed, "exit 1": failed, "exit 69": incomplete} {
		check := checkVulnerabilities()
		check.command = command
		steps := []step{{name: buildStep, command: fakeBuild}, check}
		r := &run{options: options{dir: t.TempDir(), scale: 1}, steps: steps, seedList: os.DevNull, progress: io.Discard}
		must(t, r.all(t.Context()))
		report, err := r.writeReport()
		must(t, err)
		namesDatabase := strings.Contains(report, check.server)
		if r.verdict() != want || namesDatabase != (want == incomplete) {
			t.Errorf("%s: want the verdict %q, got the report\n%s", command, want, report)
		}
	}
}
