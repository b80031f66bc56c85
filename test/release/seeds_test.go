package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"skein/test/seeds"
)

func TestEachVersionHasItsOwnSeeds(t *testing.T) {
	taken := map[uint64]string{0: "the daily tests"}
	for _, version := range []string{"0.9.0", "0.10.0", "0.10.0-rc.1", "0.10.1", "1.0.0"} {
		block := firstSeedOf(version) / 1_000_000
		if other, isTaken := taken[block]; isTaken {
			t.Errorf("%s shares its seeds with %s", version, other)
		}
		taken[block] = version
	}
}

func TestRandomStepsGetTheSeed(t *testing.T) {
	var seeded []string
	for _, st := range allSteps(options{scale: 1, firstSeed: 4711000}) {
		if strings.Contains(st.command, " 4711000") {
			seeded = append(seeded, st.name)
		}
	}
	const want = "simulation simulation-data simulation-machines simulation-orchestrator simulation-members simulation-backups chaos power machines-histories"
	if got := strings.Join(seeded, " "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAFailedSeedJoinsTheList(t *testing.T) {
	t.Setenv("CODE", "1")
	t.Setenv("DOCS", "1")
	list := filepath.Join(t.TempDir(), "failed.txt")
	must(t, os.WriteFile(list, []byte("teams 1\n"), 0o600))
	steps := []step{
		{name: buildStep, command: fakeBuild},
		{name: "chaos", command: soakSeeds(seeds.Chaos, 7, `sh -c '[ $1 != 7 ]'`)},
		{name: "power", command: soakSeeds(seeds.Power, 8, "true")},
	}
	r := &run{options: options{dir: t.TempDir(), scale: 1}, steps: steps, seedList: list, progress: io.Discard}
	must(t, r.all(t.Context()))
	got, err := os.ReadFile(list)
	must(t, err)
	if string(got) != "teams 1\nchaos 7\n" || r.verdict() != failed {
		t.Errorf("got the verdict %q and the list %q", r.verdict(), got)
	}
}
