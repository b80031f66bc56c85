package control

import (
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestARollbackThatFailsPauses(t *testing.T) {
	spec := &swarm.ServiceSpec{RollbackConfig: &swarm.UpdateConfig{FailureAction: swarm.UpdateFailureActionRollback}}

	err := validateUpdates(at{object: "service spec"}, spec)

	if got := spec.RollbackConfig.FailureAction; err != nil || got != swarm.UpdateFailureActionPause {
		t.Errorf("got %s, %v", got, err)
	}
}
