package load

import (
	"cmp"
	"fmt"

	"github.com/moby/moby/api/types/swarm"
)

// Tolerance is how far above its target a load may be before replicas are added.
const Tolerance = 1.1

// UsageTargets returns the CPUs and bytes for each replica, given the size that the spec states.
func (a Autoscale) UsageTargets(size Size) (cpus, bytes float64) {
	cpus = a.CPU.Of(float64(cmp.Or(size.CPU.Reservation, size.CPU.Limit, 1e9)) / 1e9)
	bytes = a.Memory.Of(float64(cmp.Or(size.Memory.Reservation, size.Memory.Limit)))
	return cpus, bytes
}

// UnreachableTargets explains each target that never adds a replica, because no task can use so much.
func UnreachableTargets(spec *swarm.ServiceSpec, nodes []swarm.Resources) (warnings []string) {
	policy, err := ParseAutoscale(spec.Labels)
	if err != nil || policy.Min == policy.Max {
		return nil
	}

	var largest, raised swarm.Resources
	for _, node := range nodes {
		largest.NanoCPUs = max(largest.NanoCPUs, node.NanoCPUs)
		largest.MemoryBytes = max(largest.MemoryBytes, node.MemoryBytes)
	}
	if sizing, err := ParseResources(spec.Labels); err == nil && sizing.Mode == ModeAuto {
		raised = swarm.Resources{NanoCPUs: sizing.CPU.Max, MemoryBytes: sizing.Memory.Max}
	}

	size := SizeOf(spec)
	cpus, bytes := policy.UsageTargets(size)

	if most, bound := ceiling(size.CPU.Limit, raised.NanoCPUs, largest.NanoCPUs); isOutOfReach(cpus*1e9, most) {
		const text = "the autoscale target of %.4g CPUs for each replica never adds one, since %s %.4g: write a share, such as cpu: 70%%"
		warnings = append(warnings, fmt.Sprintf(text, cpus, bound, float64(most)/1e9))
	}
	if most, bound := ceiling(size.Memory.Limit, raised.MemoryBytes, largest.MemoryBytes); isOutOfReach(bytes, most) {
		const text = "the autoscale target of %s for each replica never adds one, since %s %s: write a share of a memory limit, such as memory: 70%%"
		warnings = append(warnings, fmt.Sprintf(text, FormatMemory(int64(bytes)), bound, FormatMemory(most)))
	}
	return warnings
}

// ceiling returns the most that a task can use, or 0 if that is unknown, and the words that lead up to the amount.
func ceiling(limit, raisedLimit, largestNode int64) (most int64, bound string) {
	if limit > 0 { // Automatic sizing gives no limit to a service that has none.
		limit = max(limit, raisedLimit)
	}
	if limit > 0 && (largestNode == 0 || limit <= largestNode) {
		return limit, "a task's limit is"
	}
	return largestNode, "the largest node has"
}

func isOutOfReach(target float64, most int64) bool {
	return most > 0 && target*Tolerance >= float64(most)
}
