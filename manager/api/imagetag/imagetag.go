// Package imagetag defines the label that remembers by which tag a client named the image of a service.
//
// Managers store an image of the cluster with its digest, so that all tasks and every rollback get the same bytes. Terraform's Docker provider
// compares the stored name with its configuration letter by letter, and would plan an update for ever. So package dockerapi sets the label when
// the provider writes a service, and shows the provider the tag again. Package images drops the label when the tag means another image.
package imagetag

import (
	"strings"

	"github.com/moby/moby/api/types/swarm"
)

// Label is a label of a service, and holds a name such as "shop:1". It does not begin with "skein.", which older managers would refuse.
const Label = "io.skein.image.tag"

// Of returns the tag in the label, or "" if the service has no such label or runs an image of another name.
func Of(spec *swarm.ServiceSpec) string {
	container := spec.TaskTemplate.ContainerSpec
	if container == nil {
		return ""
	}
	name, _, _ := strings.Cut(container.Image, "@")
	if name != spec.Labels[Label] {
		return ""
	}
	return name
}
