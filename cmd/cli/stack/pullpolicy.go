package stack

import (
	"context"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

func (c *converter) addPullPolicy(container *swarm.ContainerSpec) {
	switch c.PullPolicy {
	case "":
		// A new version may convert the data, which no rollback undoes.
		if volume.IsDatabaseWithData(container) {
			c.stack.pullOnce = append(c.stack.pullOnce, c.Name)
		} else if !c.hasProjectsImage() {
			c.stack.pullUnset = append(c.stack.pullUnset, c.Name)
		}
	case types.PullPolicyAlways:
	case types.PullPolicyMissing, types.PullPolicyIfNotPresent, types.PullPolicyNever:
		c.stack.pullOnce = append(c.stack.pullOnce, c.Name)
	case types.PullPolicyBuild:
		if c.Build == nil {
			c.ignore("use always or missing", "pull_policy")
		}
	default:
		c.ignore("use always or missing", "pull_policy")
	}
}

// hasProjectsImage reports whether the files say how the service's image is built. With --no-build, a registry has what CI has built of them.
func (c *converter) hasProjectsImage() bool {
	for _, other := range c.project.Services {
		if other.Build != nil && tagged(other.Image) == tagged(c.Image) {
			return true
		}
	}
	return c.Build != nil
}

// withoutPullPolicy returns project.Review.WithoutPullPolicy. The managers know which of these services have written data.
func (d *Deployment) withoutPullPolicy(p project.Project) (names []string) {
	if d.ResolveImageGiven {
		return nil
	}

	deployed := d.Before()
	for _, s := range p.Services {
		before := deployed[s.Spec.Name].Spec.TaskTemplate.ContainerSpec
		isUnset := slices.Contains(d.stack.pullUnset, strings.TrimPrefix(s.Spec.Name, d.Name+"_"))
		if isUnset && before != nil && before.Image != s.Spec.TaskTemplate.ContainerSpec.Image {
			names = append(names, s.Spec.Name)
		}
	}
	return names
}

// pullPolicyKeeps reports whether a deployed service stays on its digest, wherever a registry has moved its tag.
func (d *Deployment) pullPolicyKeeps(ctx context.Context, key string, have swarm.ServiceSpec, auth string) bool {
	if d.ResolveImageGiven || !slices.Contains(d.stack.pullOnce, key) {
		return false
	}
	image := tagged(d.stack.Services[key].TaskTemplate.ContainerSpec.Image)
	if !runs(have, image) || d.built[image] != "" {
		return false
	}

	found, err := d.DistributionInspect(ctx, image, client.DistributionInspectOptions{EncodedRegistryAuth: auth})
	if err != nil {
		return true // The service does not need its registry.
	}

	// An image that somebody has built or loaded in the cluster is no pull, and docker compose takes it too.
	return found.Descriptor.Annotations[project.AnnotationClusterImage] == ""
}
