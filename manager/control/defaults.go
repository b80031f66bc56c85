package control

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/specdefault"
)

// Defaults of a spec, as docker shows them with insertDefaults.
const (
	defaultRestartDelay = 5 * time.Second
	defaultGrace        = 10 * time.Second
)

// insertDefaults fills in what the spec leaves to the system, on a copy of what it points to: stored specs are immutable.
func insertDefaults(spec *swarm.ServiceSpec) error {
	b, err := json.Marshal(spec)
	if err != nil {
		return err
	}
	var full swarm.ServiceSpec
	if err := json.Unmarshal(b, &full); err != nil {
		return err
	}
	if c := full.TaskTemplate.ContainerSpec; c != nil {
		c.StopGracePeriod = cmp.Or(c.StopGracePeriod, new(defaultGrace))
		c.DNSConfig = cmp.Or(c.DNSConfig, &swarm.DNSConfig{})
	}
	t := &full.TaskTemplate
	t.RestartPolicy = cmp.Or(t.RestartPolicy, &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionAny})
	t.RestartPolicy.Delay = cmp.Or(t.RestartPolicy.Delay, new(defaultRestartDelay))
	t.RestartPolicy.MaxAttempts = cmp.Or(t.RestartPolicy.MaxAttempts, new(uint64(0)))
	t.Resources = cmp.Or(t.Resources, &swarm.ResourceRequirements{Limits: &swarm.Limit{}, Reservations: &swarm.Resources{}})
	t.Placement = cmp.Or(t.Placement, &swarm.Placement{})
	for _, u := range []**swarm.UpdateConfig{&full.UpdateConfig, &full.RollbackConfig} {
		if full.Mode.ReplicatedJob != nil || full.Mode.GlobalJob != nil {
			break // jobs have none
		}
		if *u == nil {
			*u = &swarm.UpdateConfig{Parallelism: 1, FailureAction: swarm.UpdateFailureActionPause, Order: swarm.UpdateOrderStopFirst}
		}
		if (*u).Monitor == 0 {
			(*u).Monitor = specdefault.Monitor
		}
	}
	full.EndpointSpec = cmp.Or(full.EndpointSpec, &swarm.EndpointSpec{Mode: swarm.ResolutionModeVIP})
	*spec = full
	return nil
}
