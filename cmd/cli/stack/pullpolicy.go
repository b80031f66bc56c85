package stack

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
)

func (c *converter) addPullPolicy() {
	switch c.PullPolicy {
	case "", types.PullPolicyAlways:
	case types.PullPolicyMissing, types.PullPolicyIfNotPresent, types.PullPolicyNever:
		c.stack.pullOnce = append(c.stack.pullOnce, c.Name)
	default:
		c.ignore("use always or missing", "pull_policy")
	}
}

// pullPolicyKeeps reports whether a deployed service stays on its digest, wherever a registry has moved its tag. It says so if the tag has moved.
func (d *Deployment) pullPolicyKeeps(ctx context.Context, key string, have swarm.ServiceSpec, auth string) bool {
	if d.ResolveImageGiven || !slices.Contains(d.stack.pullOnce, key) {
		return false
	}
	image := tagged(d.stack.Services[key].TaskTemplate.ContainerSpec.Image)
	if !runs(have, image) || d.built[image] != "" {
		return false
	}
	newest := swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: image}}
	found, err := PinImage(ctx, d, &newest, image, auth)
	if err != nil {
		return true // The service does not need its registry.
	}
	if found.Descriptor.Annotations[project.AnnotationClusterImage] != "" {
		return false // Somebody has built or loaded it here. That is no pull, and docker compose takes it too.
	}
	deployed := have.TaskTemplate.ContainerSpec.Image
	if strings.Contains(deployed, "@") && deployed != newest.ContainerSpec.Image {
		text := "the tag " + image + " has moved, and the service keeps its image; --resolve-image always updates it"
		fmt.Fprintln(d.cli.Err(), stackfile.At(d.stack.files, text, "services", key, "pull_policy"))
	}
	return true
}
