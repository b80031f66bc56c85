package deploy

import (
	"testing"

	"skein/manager/api/project"
	"skein/manager/servicestatus"
)

func TestStakeOfAStep(t *testing.T) {
	updated := project.Progress{Action: project.Update}
	for _, c := range []struct {
		name string
		step step
		want stake
	}{
		{"unchanged", step{}, stakeNone},
		{"left by a failed deploy", step{Inherited: true}, stakeInherited},
		{"written", step{Progress: updated}, stakeOwn},
		{"written over what a failed deploy has left", step{Progress: updated, Inherited: true}, stakeOwn},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := c.step.stake(); got != c.want {
				t.Errorf("got stake %d, want %d", got, c.want)
			}
		})
	}
}

func TestWhatFollowsFromAStake(t *testing.T) {
	for _, c := range []struct {
		name                 string
		facts                stepFacts
		needsProof, goesBack bool
	}{
		{"none", stepFacts{stake: stakeNone}, false, false},
		{"unproven", stepFacts{stake: stakeUnproven}, true, false},
		{"inherited", stepFacts{stake: stakeInherited}, true, true},
		{"inherited, changed by others", stepFacts{stake: stakeInherited, fate: changedByOthers}, true, false},
		{"own", stepFacts{stake: stakeOwn}, true, true},
		{"own, rolled back by itself", stepFacts{stake: stakeOwn, fate: rolledBackByItself}, true, true},
		{"own, changed by others", stepFacts{stake: stakeOwn, fate: changedByOthers}, true, false},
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
		{"somebody else has replaced it", stepFacts{stake: stakeOwn, fate: changedByOthers, status: done}, byOthers},
		{"somebody else's version crashes", stepFacts{stake: stakeOwn, fate: changedByOthers, status: crashed}, byOthers},
		{"somebody else has repaired what a failed deploy has left", stepFacts{stake: stakeInherited, fate: changedByOthers, status: done}, byOthers},
		{"somebody else has replaced an unproven version", stepFacts{stake: stakeUnproven, fate: changedByOthers, status: done}, byOthers},
		{"somebody else has replaced an unchanged service", stepFacts{fate: changedByOthers, status: done}, succeeds},

		{"an updated service is done", stepFacts{stake: stakeOwn, status: done}, succeeds},
		{"a service that was failing is cured", stepFacts{stake: stakeOwn, wasFailing: true, status: done}, succeeds},
		{"an unchanged service has rolled back to the deploy's version", stepFacts{status: returned}, succeeds},
		{"an updated service starts", stepFacts{stake: stakeOwn}, goesOn},

		{"it has rolled back by itself", stepFacts{stake: stakeOwn, fate: rolledBackByItself, status: returned}, rollsBack},
		{"only its history shows that it has rolled back", stepFacts{stake: stakeOwn, fate: rolledBackByItself, status: done}, rollsBack},
		{"its canary has gone back despite pause", stepFacts{stake: stakeOwn, failureAction: "pause", fate: rolledBackByItself, status: returned}, rollsBack},
		{"it was failing, and its canary has gone back", stepFacts{stake: stakeOwn, wasFailing: true, fate: rolledBackByItself, status: returned}, rollsBack},

		{
			"it was failing, and its failure_action has rolled it back",
			stepFacts{stake: stakeOwn, wasFailing: true, failureAction: "rollback", fate: rolledBackByItself, status: returned}, failedBefore,
		},
		{"it crashes as before", stepFacts{stake: stakeOwn, wasFailing: true, status: crashed}, failedBefore},
		{"an unchanged service crashes as before", stepFacts{wasFailing: true, status: crashed}, notChanged},

		{"an unchanged service crashes", stepFacts{status: crashed}, notChanged},
		{"an unproven version crashes", stepFacts{stake: stakeUnproven, status: crashed}, notChanged},
		{"an unchanged service has rolled back from the deploy's version", stepFacts{fate: rolledBackByItself, status: returned}, notChanged},

		{"it crashes with failure_action pause", stepFacts{stake: stakeOwn, failureAction: "pause", status: crashed}, "failed, because web has failure_action: pause"},
		{
			"what a failed deploy has left crashes with failure_action continue",
			stepFacts{stake: stakeInherited, failureAction: "continue", status: crashed}, "failed, because web has failure_action: continue",
		},

		{"an updated service crashes", stepFacts{stake: stakeOwn, status: crashed}, rollsBack},
		{"it crashes with failure_action rollback", stepFacts{stake: stakeOwn, failureAction: "rollback", status: crashed}, rollsBack},
		{"what a failed deploy has left crashes now", stepFacts{stake: stakeInherited, status: crashed}, rollsBack},
		{"what a failed deploy has left rolls back now", stepFacts{stake: stakeInherited, fate: rolledBackByItself, status: returned}, rollsBack},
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
