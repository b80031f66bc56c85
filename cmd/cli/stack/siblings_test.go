package stack

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"
	"github.com/opencontainers/go-digest"
)

func TestWhichReleaseAHookRuns(t *testing.T) {
	release := func(name string) string { return "app:latest@" + digest.FromString(name).String() }
	for _, c := range []struct {
		name, resolve, ofHook, ofWeb, more string
		outage                             bool
		want                               string
	}{
		{name: "changed", resolve: "changed", want: "good"},
		{name: "never", resolve: "never", want: "good"},
		{name: "an outage", resolve: "always", outage: true, want: "good"},
		{name: "pull_policy", resolve: "always", ofHook: "missing", ofWeb: "missing", want: "good"},
		{name: "only web follows the tag", resolve: "always", ofHook: "missing", want: "new"},
		{name: "both follow the tag", resolve: "always", want: "new"},
		{name: "beside a new service", resolve: "changed", more: "new: {image: app}", want: "good"},
		{name: "beside a job", resolve: "changed", more: "seed: {image: app, deploy: {mode: replicated-job}}", want: "good"},
		{name: "a service still has its release", resolve: "changed", more: "other: {image: app}", want: "undone"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inDir(t, "a.yml", fmt.Sprintf("services: {migrate: {image: app, x-skein: {hook: before}, pull_policy: %s}, web: {image: app, pull_policy: %s}, %s}",
				cmp.Or(c.ofHook, "always"), cmp.Or(c.ofWeb, "always"), c.more))
			cluster := testCluster()
			cluster.APIClient = &movedTags{}
			if c.outage {
				cluster.APIClient = &awayRegistry{}
			}
			for name, has := range map[string]string{"migrate": "undone", "other": "undone", "seed": "undone", "web": "good"} {
				var s swarm.Service
				s.Spec.Name = "compose_" + name
				s.Spec.Labels = map[string]string{convert.LabelNamespace: "compose", convert.LabelImage: "app"}
				s.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: release(has)}
				if name == "seed" {
					s.Spec.Mode.ReplicatedJob = &swarm.ReplicatedJob{}
				}
				cluster.services = append(cluster.services, s)
			}

			d, _, _ := prepared(t, cluster, Options{ResolveImage: c.resolve})
			hook := must(d.Project(t.Context())).Services[0].Spec
			if got := hook.TaskTemplate.ContainerSpec.Image; got != release(c.want) {
				t.Errorf("%s gets %s, want the %s release", hook.Name, got, c.want)
			}
		})
	}
}
