package chaos

import (
	"os"
	"slices"
	"testing"
	"time"
)

// TestRollouts plays a few rounds on real daemons, one of them with a failover of the database.
func TestRollouts(t *testing.T) {
	needCluster(t)
	broken, err := runRollouts(t.Context(), rolloutOptions{
		options: options{name: "chrt", seed: 1},
		script:  "deploy+backup+failover,deploy-crash+scale+kill-leader,worker-too-large+secret+cut-pinned",
		out:     os.TempDir(),
	})
	if err != nil {
		t.Fatal(err)
	}
	if broken > 0 {
		t.Errorf("%d promises broken: see the output", broken)
	}
}

func TestSeedRepeatsRounds(t *testing.T) {
	draw := func(seed uint64) (rounds []string) {
		plans, err := planRounds(rolloutOptions{options: options{seed: seed, minutes: 60}})
		if err != nil {
			t.Fatal(err)
		}
		for plan := range plans {
			if _, err := parseScript(newRand(seed), plan.String()); err != nil {
				t.Errorf("a round cannot be replayed: %v", err)
			}
			rounds = append(rounds, plan.String()+plan.faultDelay.String())
			if len(rounds) == 200 {
				break
			}
		}
		return rounds
	}
	first := draw(7)
	if !slices.Equal(first, draw(7)) {
		t.Error("one seed gave different rounds")
	}
	if slices.Equal(first, draw(8)) {
		t.Error("two seeds gave the same rounds")
	}
}

func TestBadScripts(t *testing.T) {
	for _, script := range []string{"deploy", "deploy+none+typo", "reboot+none+deploy", "deploy+drain+failover", "deploy-unprotected+none+reboot"} {
		if _, err := parseScript(newRand(1), script); err == nil {
			t.Errorf("%q was accepted", script)
		}
	}
}

func TestParseFailover(t *testing.T) {
	failover, err := parseFailover("at 2026-01-02T10:00:30Z, with the copy of 2026-01-02T10:00:10Z.")
	if err != nil || failover.At.Sub(failover.CopiedAt) != 20*time.Second {
		t.Errorf("got %v, %v", failover, err)
	}
	if _, err := parseFailover("at 2026-01-02T10:00:30Z"); err == nil {
		t.Error("a statement without the time of the copy was accepted")
	}
}
