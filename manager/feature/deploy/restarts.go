package deploy

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/lineage"
)

// A restart is a forced update that changes nothing else. It brings no other version, so a deploy goes on through it as through scaling.

// restartsOf returns the count of forced updates in a spec, which may be nil.
func restartsOf(spec *swarm.ServiceSpec) uint64 {
	if spec == nil {
		return 0
	}
	return spec.TaskTemplate.ForceUpdate
}

// withRestarts returns a shallow copy of a spec with another count of forced updates; nil for nil.
func withRestarts(spec *swarm.ServiceSpec, count uint64) *swarm.ServiceSpec {
	if spec == nil {
		return nil
	}
	changed := *spec
	changed.TaskTemplate.ForceUpdate = count
	return &changed
}

// runsTasksOf reports whether a service asks for the same tasks as a spec that a deploy wrote, apart from restarts.
func runsTasksOf(have, wrote *swarm.ServiceSpec) bool {
	return !lineage.ReplacesTasks(withRestarts(have, restartsOf(wrote)), wrote)
}

// hasTemplateOf reports whether a service still has the task template that a deploy wrote, apart from restarts.
func hasTemplateOf(have, wrote *swarm.ServiceSpec) bool {
	return lineage.SameTemplate(withRestarts(have, restartsOf(wrote)).TaskTemplate, wrote.TaskTemplate)
}
