package deploy

import (
	"testing"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

func TestStakeOfAStep(t *testing.T) {
	updated := project.Progress{Action: project.Update}
	for _, c := range []struct {
		name string
		step ledger.Step
		want ledger.Stake
	}{
		{"unchanged", ledger.Step{}, ledger.StakeNone},
		{"left by a failed deploy", ledger.Step{Inherited: true}, ledger.StakeInherited},
		{"written", ledger.Step{Progress: updated}, ledger.StakeOwn},
		{"written over what a failed deploy has left", ledger.Step{Progress: updated, Inherited: true}, ledger.StakeOwn},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := c.step.Stake(); got != c.want {
				t.Errorf("got stake %d, want %d", got, c.want)
			}
		})
	}
}
