package stack

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/opts"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"
)

func (c *converter) mode() (m swarm.ServiceMode) {
	var replicas *uint64
	if n := cmp.Or(c.Scale, c.Deploy.Replicas); n != nil {
		if replicas = new(uint64(max(*n, 0))); *n < 0 || strings.HasPrefix(c.Deploy.Mode, "global") {
			c.refuse("want 0 or more, in mode replicated or replicated-job", "deploy", "replicas")
		}
	}
	switch c.Deploy.Mode {
	case "", "replicated":
		m.Replicated = &swarm.ReplicatedService{Replicas: replicas}
	case "replicated-job":
		m.ReplicatedJob = &swarm.ReplicatedJob{MaxConcurrent: replicas, TotalCompletions: replicas}
	case "global":
		m.Global = &swarm.GlobalService{}
	case "global-job":
		m.GlobalJob = &swarm.GlobalJob{}
	default:
		c.refuse("want replicated, global, replicated-job or global-job", "deploy", "mode")
	}
	return m
}

func (c *converter) restartPolicy() *swarm.RestartPolicy {
	if p := c.Deploy.RestartPolicy; p != nil {
		return &swarm.RestartPolicy{Condition: restartCondition(p.Condition), MaxAttempts: p.MaxAttempts, Delay: (*time.Duration)(p.Delay), Window: (*time.Duration)(p.Window)}
	}
	if c.Restart == "" {
		return nil
	}
	p, err := opts.ParseRestartPolicy(c.Restart)
	if err := errors.Join(err, container.ValidateRestartPolicy(p)); err != nil {
		c.refuse(err.Error(), "restart")
		return nil
	}
	policy := &swarm.RestartPolicy{Condition: restartCondition(string(p.Name))}
	if p.MaximumRetryCount > 0 {
		policy.MaxAttempts = new(uint64(p.MaximumRetryCount))
	}
	if policy.Condition == swarm.RestartPolicyConditionAny {
		c.stack.writesRestartAlways = true
	}
	return policy
}

func restartCondition(name string) swarm.RestartPolicyCondition {
	switch name {
	case types.RestartPolicyNo:
		return swarm.RestartPolicyConditionNone
	case types.RestartPolicyAlways, types.RestartPolicyUnlessStopped:
		return swarm.RestartPolicyConditionAny
	}
	return swarm.RestartPolicyCondition(name)
}

func updateConfig(u *types.UpdateConfig) *swarm.UpdateConfig {
	if u == nil {
		return nil
	}
	return &swarm.UpdateConfig{
		Parallelism: *cmp.Or(u.Parallelism, new(uint64(1))), Delay: time.Duration(u.Delay), Monitor: time.Duration(u.Monitor),
		FailureAction: swarm.FailureAction(u.FailureAction), MaxFailureRatio: u.MaxFailureRatio, Order: swarm.UpdateOrder(u.Order),
	}
}

func (c *converter) placement() *swarm.Placement {
	from := c.Deploy.Placement
	p := &swarm.Placement{Constraints: slices.Clone(from.Constraints), MaxReplicas: from.MaxReplicas}
	for _, pref := range from.Preferences {
		p.Preferences = append(p.Preferences, swarm.PlacementPreference{Spread: &swarm.SpreadOver{SpreadDescriptor: pref.Spread}})
	}
	// Not Platforms: the client replaces those with all that the image has.
	if arch, _, _ := strings.Cut(strings.TrimPrefix(c.Platform, "linux/"), "/"); arch != "" && arch != "linux" {
		p.Constraints = append(p.Constraints, "node.platform.arch=="+arch)
	}
	return p
}

func (c *converter) resources() *swarm.ResourceRequirements {
	r := &swarm.ResourceRequirements{}
	limits, reserved := orZero(c.Deploy.Resources.Limits), orZero(c.Deploy.Resources.Reservations)
	limit := swarm.Limit{
		NanoCPUs: nanoCPUs(cmp.Or(float32(limits.NanoCPUs), c.CPUS)), MemoryBytes: int64(cmp.Or(limits.MemoryBytes, c.MemLimit)),
		Pids: max(cmp.Or(limits.Pids, c.PidsLimit), 0),
	}
	if limit != (swarm.Limit{}) {
		r.Limits = &limit
	}
	if c.Deploy.Resources.Reservations != nil || c.MemReservation != 0 {
		r.Reservations = &swarm.Resources{NanoCPUs: nanoCPUs(float32(reserved.NanoCPUs)), MemoryBytes: int64(cmp.Or(reserved.MemoryBytes, c.MemReservation))}
	}
	for _, g := range reserved.GenericResources {
		d := orZero(g.DiscreteResourceSpec)
		r.Reservations.GenericResources = append(r.Reservations.GenericResources, swarm.GenericResource{DiscreteResourceSpec: &swarm.DiscreteGenericResource{Kind: d.Kind, Value: d.Value}})
	}
	switch both := int64(c.MemSwapLimit); {
	case both == 0, both < 0 && limit.MemoryBytes == 0:
	case both < 0:
		r.SwapBytes = &both
	case both < limit.MemoryBytes || limit.MemoryBytes == 0:
		c.refuse("it counts memory and swap together: set a mem_limit that is no larger", "memswap_limit")
	default:
		r.SwapBytes = new(both - limit.MemoryBytes)
	}
	if c.MemSwappiness != 0 {
		r.MemorySwappiness = new(int64(c.MemSwappiness))
	}
	return r
}

// nanoCPUs goes by the decimal digits: as a float32, 0.1 is 100000001 billionths.
func nanoCPUs(cpus float32) int64 {
	exact, _ := strconv.ParseFloat(fmt.Sprint(cpus), 64)
	return int64(math.Round(exact * 1e9))
}
