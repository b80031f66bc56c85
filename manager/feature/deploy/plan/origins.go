package plan

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/images"
	"skein/manager/store"
)

// setOriginAside returns the warnings about a service without the one that its image is the cluster's, where that is expected.
// A name that a manager gave needs none: the gate refuses it if it hides a registry's image.
func (p *planner) setOriginAside(tx store.ReadTx, spec *swarm.ServiceSpec, warnings []string) []string {
	_, name := images.PinToName(tx, spec.TaskTemplate.ContainerSpec.Image)
	if name == nil {
		return warnings
	}
	at := slices.Index(warnings, images.Origin(tx, name))
	if at < 0 { // The image is the same as before.
		return warnings
	}

	isOwnBuild := runsOwnBuild(spec) || p.hasBuilt(name.Digest)
	isJudgedByClient := name.ByManager && !p.Intent.EditsRunningSpecs()
	if !isOwnBuild && !isJudgedByClient {
		return warnings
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
