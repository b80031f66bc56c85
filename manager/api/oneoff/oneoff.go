// Package oneoff tells the job of "skein run --like" from the services of its stack.
//
// Such a job has its stack's label, which decides who may use it and has it end with the stack. It is no part of the stack's plans,
// revisions or health.
package oneoff

import "github.com/moby/moby/api/types/swarm"

// Label marks the job. Its value is the name of the service that the job is like.
const Label = "io.skein.run-like"

// Is reports whether a spec is that of a one-off command.
func Is(spec *swarm.ServiceSpec) bool {
	return spec != nil && spec.Mode.ReplicatedJob != nil && spec.Labels[Label] != ""
}
