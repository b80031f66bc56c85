// This file warns of images that the cluster has under their name, because they hide a registry's images of the same name.

package deploy

import (
	"context"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/images"
	"skein/manager/store"
)

// setOriginAside returns the warnings about a service without the one that warnOfClusterImages gives for all services together.
func (p *planner) setOriginAside(tx store.ReadTx, spec *swarm.ServiceSpec, warnings []string) []string {
	_, name := images.PinToName(tx, spec.TaskTemplate.ContainerSpec.Image)
	if name == nil {
		return warnings
	}
	at := slices.Index(warnings, images.Origin(tx, name))
	switch {
	case at < 0: // The image is the same as before.
		return warnings
	case runsOwnBuild(spec) || p.hasBuilt(name.Digest): // Nobody expects that from a registry.
	case !name.ByManager: // That a worker has supplied the image deserves its own line.
		return warnings
	case !slices.ContainsFunc(p.clusterImages, func(other *store.ImageName) bool { return other.Name == name.Name }):
		p.clusterImages = append(p.clusterImages, name)
	}
	return slices.Delete(warnings, at, at+1)
}

// hasBuilt reports whether this deploy has built or promoted the image with a digest.
func (p *planner) hasBuilt(digest string) bool {
	if p.Source == nil {
		return false
	}
	for _, build := range p.Source.Builds {
		if build.Image.Digest == digest {
			return true
		}
	}
	return false
}

// runsOwnBuild reports whether the image of a service is named as a deploy names its builds.
func runsOwnBuild(spec *swarm.ServiceSpec) bool {
	name, _, _ := strings.Cut(spec.TaskTemplate.ContainerSpec.Image, ":")
	// A service may also run the build of another one, as a migration does.
	isBuildOfStack := strings.HasPrefix(name, spec.Labels[api.StackLabel]+"-") && !strings.Contains(name, "/")
	return isBuildOfStack || name == spec.Name
}

func (p *planner) warnOfClusterImages(context.Context) error {
	if len(p.clusterImages) > 0 {
		p.view(func(tx store.ReadTx) { p.event(project.Warns, "%s", images.Origins(tx, p.clusterImages)) })
	}
	return nil
}
