package drive

import (
	"testing"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
)

func TestWhatFollowsFromAStake(t *testing.T) {
	for _, c := range []struct {
		name                 string
		facts                stepFacts
		needsProof, goesBack bool
	}{
		{"none", stepFacts{stake: ledger.StakeNone}, false, false},
		{"unproven", stepFacts{stake: ledger.StakeUnproven}, true, false},
		{"inherited", stepFacts{stake: ledger.StakeInherited}, true, true},
		{"inherited, changed by others", stepFacts{stake: ledger.StakeInherited, fate: ChangedByOthers}, true, false},
		{"own", stepFacts{stake: ledger.StakeOwn}, true, true},
		{"own, rolled back by itself", stepFacts{stake: ledger.StakeOwn, fate: RolledBackByItself}, true, true},
		{"own, changed by others", stepFacts{stake: ledger.StakeOwn, fate: ChangedByOthers}, true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := judgeFacts(c.facts); got.needsProof != c.needsProof || got.goesBack != c.goesBack {
				t.Errorf("needs proof: %v, goes back: %v; want %v and %v", got.needsProof, got.goesBack, c.needsProof, c.goesBack)
			}
		})
	}
}

func TestWhichFailuresRollTheStackBack(t *testing.T) {
	const (
		succeeds     = "succeeded"
		goesOn       = "running"
		rollsBack    = "failed, with a rollback"
		byOthers     = "failed, because somebody else has changed the stack"
		notChanged   = "failed, because the deploy has not changed web"
		failedBefore = "failed, because web was already failing before this deploy"
	)
	done := servicestatus.Status{Done: true}
	crashed := servicestatus.Status{Failure: &project.Cause{}}
	returned := servicestatus.Status{Returned: &project.Cause{}, Done: true}

	for _, c := range []struct {
		name  string
		facts stepFacts
		want  string
	}{
		{"somebody else has replaced it", stepFacts{stake: ledger.StakeOwn, fate: ChangedByOthers, status: done}, byOthers},
		{"somebody else's version crashes", stepFacts{stake: ledger.StakeOwn, fate: ChangedByOthers, status: crashed}, byOthers},
		{"somebody else has repaired what a failed deploy has left", stepFacts{stake: ledger.StakeInherited, fate: ChangedByOthers, status: done}, byOthers},
		{"somebody else has replaced an unproven version", stepFacts{stake: ledger.StakeUnproven, fate: ChangedByOthers, status: done}, byOthers},
		{"somebody else has replaced an unchanged service", stepFacts{fate: ChangedByOthers, status: done}, succeeds},

		{"an updated service is done", stepFacts{stake: ledger.StakeOwn, status: done}, succeeds},
		{"a service that was failing is cured", stepFacts{stake: ledger.StakeOwn, wasFailing: true, status: done}, succeeds},
		{"an unchanged service has rolled back to the deploy's version", stepFacts{status: returned}, succeeds},
		{"an updated service starts", stepFacts{stake: ledger.StakeOwn}, goesOn},

		{"it has rolled back by itself", stepFacts{stake: ledger.StakeOwn, fate: RolledBackByItself, status: returned}, rollsBack},
		{"only its history shows that it has rolled back", stepFacts{stake: ledger.StakeOwn, fate: RolledBackByItself, status: done}, rollsBack},
		{"its canary has gone back despite pause", stepFacts{stake: ledger.StakeOwn, failureAction: "pause", fate: RolledBackByItself, status: returned}, rollsBack},
		{"it was failing, and its canary has gone back", stepFacts{stake: ledger.StakeOwn, wasFailing: true, fate: RolledBackByItself, status: returned}, rollsBack},

		{
			"it was failing, and its failure_action has rolled it back",
			stepFacts{stake: ledger.StakeOwn, wasFailing: true, failureAction: "rollback", fate: RolledBackByItself, status: returned}, failedBefore,
		},
		{"it crashes as before", stepFacts{stake: ledger.StakeOwn, wasFailing: true, status: crashed}, failedBefore},
		{"an unchanged service crashes as before", stepFacts{wasFailing: true, status: crashed}, notChanged},

		{"an unchanged service crashes", stepFacts{status: crashed}, notChanged},
		{"an unproven version crashes", stepFacts{stake: ledger.StakeUnproven, status: crashed}, notChanged},
		{"an unchanged service has rolled back from the deploy's version", stepFacts{fate: RolledBackByItself, status: returned}, notChanged},

		{"it crashes with failure_action pause", stepFacts{stake: ledger.StakeOwn, failureAction: "pause", status: crashed}, "failed, because web has failure_action: pause"},
		{
			"what a failed deploy has left crashes with failure_action continue",
			stepFacts{stake: ledger.StakeInherited, failureAction: "continue", status: crashed}, "failed, because web has failure_action: continue",
		},

		{"an updated service crashes", stepFacts{stake: ledger.StakeOwn, status: crashed}, rollsBack},
		{"it crashes with failure_action rollback", stepFacts{stake: ledger.StakeOwn, failureAction: "rollback", status: crashed}, rollsBack},
		{"what a failed deploy has left crashes now", stepFacts{stake: ledger.StakeInherited, status: crashed}, rollsBack},
		{"what a failed deploy has left rolls back now", stepFacts{stake: ledger.StakeInherited, fate: RolledBackByItself, status: returned}, rollsBack},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.facts.service = "web"
			verdict := judgeFacts(c.facts)

			got := string(verdict.state)
			if verdict.failure.rollsBack() {
				got += ", with a rollback"
			} else if verdict.failure != nil {
				got += ", because " + verdict.failure.whyNoRollback
			}
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
