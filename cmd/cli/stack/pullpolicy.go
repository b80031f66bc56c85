package stack

import (
	"context"
	"slices"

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
