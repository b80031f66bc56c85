package stack

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/opencontainers/go-digest"

	"skein/manager/api/project"
)

// movedTags answers for each tag with a new digest.
type movedTags struct {
	awayRegistry
	inCluster string
}

func (r *movedTags) DistributionInspect(context.Context, string, client.DistributionInspectOptions) (found client.DistributionInspectResult, _ error) {
	found.Descriptor.Digest = digest.FromString("new")
	found.Descriptor.Annotations = map[string]string{project.AnnotationClusterImage: r.inCluster}
	return found, nil
}

func TestPullPolicy(t *testing.T) {
	deployed := "db:1@sha256:" + strings.Repeat("a", 64)
	for _, c := range []struct {
		policy, image, inCluster string
		flag, kept               bool
	}{
		{policy: "missing", image: "db:1", kept: true},
		{policy: "if_not_present", image: "db:1", kept: true},
		{policy: "never", image: "db:1", kept: true},
		{policy: "always", image: "db:1"},
		{policy: "daily", image: "db:1"},
		{policy: "missing", image: "db:2"},
		{policy: "missing", image: "db:1", flag: true},
		{policy: "never", image: "db:1", inCluster: "load"},
	} {
		inDir(t, "a.yml", fmt.Sprintf("services: {db: {image: %q, pull_policy: %s}}", c.image, c.policy))
		cluster, registry := testCluster(), &movedTags{inCluster: c.inCluster}
		have := &registry.have.Spec
		have.Name = "compose_db"
		have.Labels = map[string]string{convert.LabelNamespace: "compose", convert.LabelImage: "db:1"}
		have.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: deployed}
		cluster.APIClient = registry
		cluster.services = append(cluster.services, registry.have)
		d, _, _ := prepared(t, cluster, Options{ResolveImage: "always", ResolveImageGiven: c.flag})
		p := must(d.Project(t.Context()))
		if err := d.update(t.Context(), "id", d.stack.Services["db"], ""); err != nil {
			t.Fatal(err)
		}
		for _, spec := range []swarm.ServiceSpec{p.Services[0].Spec, registry.updated.Spec} {
			if image := spec.TaskTemplate.ContainerSpec.Image; (image == deployed) != c.kept {
				t.Errorf("%+v: gets %s", c, image)
			}
		}
	}
}
