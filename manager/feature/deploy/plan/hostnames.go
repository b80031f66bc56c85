package plan

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostname"
	"skein/manager/api/project"
	"skein/manager/store"
)

// markForStableHostnames is for a service that a file creates; package revise keeps the mark from then on. A service without mounts is
// marked too, because only nodes know the volumes of its image.
func markForStableHostnames(spec *swarm.ServiceSpec) {
	if !project.ReadAsCompose(spec.Labels) || store.IsJob(spec) {
		return
	}

	if spec.Mode.Global != nil {
		spec.Labels[hostname.Label] = hostname.ByNode
	} else {
		spec.Labels[hostname.Label] = hostname.BySlot
	}
}
