// Package specdefault fills in what the spec of a service leaves open.
package specdefault

import (
	"cmp"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

// Defaults where the spec says nothing, as Docker's.
const (
	defaultRestartDelay = 5 * time.Second
	defaultParallelism  = 1
)

// Monitor is how long an update watches a new task for failure if the spec sets no time. It is Docker's default.
const Monitor = 5 * time.Second

// StopGracePeriod is what nodes grant a task that names none.
const StopGracePeriod = 10 * time.Second

// RestartPolicy is a restart policy with the defaults filled in.
type RestartPolicy struct {
	Condition   swarm.RestartPolicyCondition
	Delay       time.Duration
	MaxAttempts uint64 // 0 unlimited
	Window      time.Duration
}

// RestartPolicyOf returns that of a spec.
func RestartPolicyOf(spec *swarm.ServiceSpec) RestartPolicy {
	r := RestartPolicy{Condition: swarm.RestartPolicyConditionAny, Delay: defaultRestartDelay}
	p := spec.TaskTemplate.RestartPolicy
	if p == nil {
		return r
	}
	r.Condition = cmp.Or(p.Condition, r.Condition)
	if p.Delay != nil {
		r.Delay = *p.Delay
	}
	if p.MaxAttempts != nil {
		r.MaxAttempts = *p.MaxAttempts
	}
	if p.Window != nil {
		r.Window = *p.Window
	}
	return r
}

// UpdateConfig fills in the defaults of an update or rollback configuration.
func UpdateConfig(c *swarm.UpdateConfig) swarm.UpdateConfig {
	u := swarm.UpdateConfig{Parallelism: defaultParallelism}
	if c != nil {
		u = *c
	}
	u.FailureAction = cmp.Or(u.FailureAction, swarm.UpdateFailureActionPause)
	u.Monitor = cmp.Or(u.Monitor, Monitor)
	if u.Monitor <= u.Delay {
		u.Monitor = u.Delay + time.Second
	}
	u.Order = cmp.Or(u.Order, swarm.UpdateOrderStopFirst)
	return u
}

// Replicas is the number that a spec asks for, whatever an autoscaler has made of it.
func Replicas(spec *swarm.ServiceSpec) uint64 {
	if r := spec.Mode.Replicated; r != nil && r.Replicas != nil {
		return *r.Replicas
	}
	return 1
}
