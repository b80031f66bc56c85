package plan

import (
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
)

// binding returns a service with binds, each written as SOURCE:TARGET or SOURCE:TARGET:ro.
func binding(binds ...string) (s project.Service) {
	container := &swarm.ContainerSpec{}
	for _, text := range binds {
		parts := strings.Split(text, ":")
		container.Mounts = append(container.Mounts, mount.Mount{Type: mount.TypeBind, Source: parts[0], Target: parts[1], ReadOnly: len(parts) > 2})
	}

	s.Spec.TaskTemplate.ContainerSpec = container
	return s
}
