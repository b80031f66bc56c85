package stack

import (
	"context"
	"fmt"
	"slices"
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

func TestDatabasesKeepTheirImage(t *testing.T) {
	const data = "volumes: [data:/var/lib/postgresql/data]"
	for _, test := range []struct {
		name, image, keys string
		flag, stackDeploy bool
		kept              bool
	}{
		{name: "a named volume", image: "postgres:17", keys: data, kept: true},
		{name: "an anonymous volume", image: "mariadb:11", kept: true},
		{name: "options of the server", image: "postgres:17", keys: "command: [-c, fsync=on]", kept: true},
		{name: "a script on the data", image: "postgres:17", keys: "command: [/start.sh], " + data, kept: true},
		{name: "a Redis with a volume", image: "redis:8", keys: "volumes: [data:/data]", kept: true},
		{name: "a Redis that persists", image: "redis:8", keys: "command: redis-server --appendonly yes", kept: true},
		{name: "a broker", image: "rabbitmq:4", kept: true},
		{name: "a broker without files", image: "nats:2"},
		{name: "a cache", image: "redis:8"},
		{name: "data in memory", image: "postgres:17", keys: "volumes: [{type: tmpfs, target: /var/lib/postgresql/data}]"},
		{name: "a client", image: "postgres:17", keys: "command: [pg_dump, app]"},
		{name: "a backup sidecar", image: "postgres:17", keys: "command: [/backup.sh], volumes: [data:/dumps]"},
		{name: "an app with uploads", image: "app:latest", keys: "volumes: [data:/uploads]"},
		{name: "pull_policy always", image: "postgres:17", keys: "pull_policy: always, " + data},
		{name: "--resolve-image always", image: "postgres:17", keys: data, flag: true},
		{name: "stack deploy", image: "postgres:17", keys: data, stackDeploy: true, kept: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inDir(t, "a.yml", fmt.Sprintf("{volumes: {data: {}}, services: {db: {image: %q, %s}}}", test.image, test.keys))
			deployed := test.image + "@sha256:" + strings.Repeat("a", 64)
			var have swarm.Service
			have.Spec.Name = "compose_db"
			have.Spec.Labels = map[string]string{convert.LabelNamespace: "compose", convert.LabelImage: test.image, readerLabel: readerCompose}
			have.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: deployed}
			cluster := testCluster()
			cluster.APIClient = &movedTags{}
			cluster.services = append(cluster.services, have)

			d, _, said := prepared(t, cluster, Options{ResolveImage: "always", ResolveImageGiven: test.flag})
			d.ComposeFirst = !test.stackDeploy
			image := must(d.Project(t.Context())).Services[0].Spec.TaskTemplate.ContainerSpec.Image

			if (image == deployed) != test.kept {
				t.Errorf("the service gets %s", image)
			}
			contains(t, said.String(), "!moved")
		})
	}
}

func TestWhichServicesAreWithoutPullPolicy(t *testing.T) {
	for _, test := range []struct {
		name, image, keys, sibling string
		flag, isNamed              bool
	}{
		{name: "no policy", image: "wiki:latest", isNamed: true},
		{name: "always", image: "wiki:latest", keys: "pull_policy: always"},
		{name: "missing", image: "wiki:latest", keys: "pull_policy: missing"},
		{name: "a known database", image: "postgres:latest"},
		{name: "--resolve-image", image: "wiki:latest", flag: true},
		{name: "the project's image, from CI", image: "wiki:latest", keys: "build: ."},
		{name: "a worker with that image", image: "wiki:latest", sibling: "web: {image: wiki, build: .}"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inDir(t, "Dockerfile", "FROM os", "a.yml", fmt.Sprintf("services: {app: {image: %q, %s}, %s}", test.image, test.keys, test.sibling))
			var have swarm.Service
			have.Spec.Name = "compose_app"
			have.Spec.Labels = map[string]string{convert.LabelNamespace: "compose", convert.LabelImage: test.image, readerLabel: readerCompose}
			have.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: test.image + "@sha256:" + strings.Repeat("a", 64)}
			cluster := testCluster()
			cluster.APIClient = &movedTags{}
			cluster.services = append(cluster.services, have)

			d, _, _ := prepared(t, cluster, Options{ResolveImage: "always", ResolveImageGiven: test.flag})
			names := d.withoutPullPolicy(must(d.Project(t.Context())))

			if slices.Contains(names, "compose_app") != test.isNamed {
				t.Errorf("got %q", names)
			}
		})
	}
}
