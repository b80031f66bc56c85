package check

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/memberset"
	"skein/manager/api/rollout"
	"skein/runtime/errkind"
)

// Members refuses the settings under which the members of a set could not be replaced one at a time.
func Members(spec *swarm.ServiceSpec) error {
	if spec.Labels[memberset.Label] == "" {
		return nil
	}
	canary, _ := rollout.Parse(spec.Labels) // Check reports its error
	restart := spec.TaskTemplate.RestartPolicy
	switch mode := spec.Mode; {
	case mode.Global != nil || mode.GlobalJob != nil || mode.ReplicatedJob != nil:
		return errkind.Invalid("label %s needs a known number of members: use the mode replicated", memberset.Label)
	case canary != nil:
		return errkind.Invalid("label %s does not go with a canary or blue/green update, which would run a member twice: remove one of them", memberset.Label)
	case restart != nil && restart.Condition == swarm.RestartPolicyConditionNone:
		return errkind.Invalid("label %s needs members that come back: use the restart condition any", memberset.Label)
	}
	return nil
}
