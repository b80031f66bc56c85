package ledger

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/lineage"
)

// A restart is a forced update that changes nothing else. It brings no other version, so a deploy goes on through it as through scaling.

// RestartsOf returns the count of forced updates in a spec, which may be nil.
func RestartsOf(spec *swarm.ServiceSpec) uint64 {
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

// RunsTasksOf reports whether a service asks for the same tasks as a spec that a deploy wrote, apart from restarts.
func RunsTasksOf(have, wrote *swarm.ServiceSpec) bool {
	return !lineage.ReplacesTasks(withRestarts(have, RestartsOf(wrote)), wrote)
}

// HasTemplateOf reports whether a service still has the task template that a deploy wrote, apart from restarts.
func HasTemplateOf(have, wrote *swarm.ServiceSpec) bool {
	return lineage.SameTemplate(withRestarts(have, RestartsOf(wrote)).TaskTemplate, wrote.TaskTemplate)
}
