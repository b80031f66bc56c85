package stack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/docker/cli/cli/config/configfile"
	"github.com/docker/cli/cli/streams"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	builder "skein/runtime/build/client"
)

// terminal keeps what a deployment says.
type terminal struct {
	command.Cli
	strings.Builder
}

func (*terminal) ConfigFile() *configfile.ConfigFile { return &configfile.ConfigFile{} }

func (t *terminal) Err() *streams.Out { return streams.NewOut(&t.Builder) }
func (t *terminal) Out() *streams.Out { return t.Err() }

// prepared reads a.yml as the stack "compose", and returns the builds as "TAG", with "(CONTEXT=SOURCE)" and "(pull)".
func prepared(t *testing.T, c *cluster, o Options) (_ *Deployment, builds []string, said *terminal) {
	t.Helper()
	o.Name, o.Quiet, o.ComposeFirst, said = "compose", true, true, &terminal{}
	o.Builder = func(b builder.Options, _ string) error {
		text := b.Tags[0]
		for name, source := range sorted(b.Contexts) {
			text += "(" + name + "=" + strings.TrimPrefix(source, imageContext) + ")"
		}
		if b.Pull {
			text += "(pull)"
		}
		builds = append(builds, text)
		return nil
	}
	d := &Deployment{cluster: c, Options: o, cli: said, built: map[string]string{}}
	if err := d.prepare(t.Context(), must(Open(Input{Files: []string{"a.yml"}}))); err != nil {
		t.Fatal(err)
	}
	return d, builds, said
}

func TestOrderOfBuilds(t *testing.T) {
	const z = "z: {image: base, build: {dockerfile_inline: FROM os, tags: ['shop/base:2']}}"
	from := func(text string) string { return fmt.Sprintf("a: {image: app, build: {dockerfile_inline: %q}}", text) }
	for _, c := range []struct{ services, deploy, plan, says string }{
		{from("FROM os") + "," + z, "app base", "", ""},
		{from("FROM base") + "," + z, "base app", "compose-z:plan compose-a:plan(base=compose-z:plan)", ""},
		{from("FROM docker.io/library/base:latest") + "," + z, "base app", "compose-z:plan compose-a:plan(base=compose-z:plan)", ""},
		{from("FROM os\nCOPY --from=shop/base:2 / /") + "," + z, "base app", "compose-z:plan compose-a:plan(shop/base:2=compose-z:plan)", ""},
		{from("FROM compose-z") + ", z: {build: {dockerfile_inline: FROM os}}", "compose-z app", "", ""},
		{"a: {image: app, build: {context: ., args: {B: base}}}," + z, "base app", "", ""},
		{"a: {image: app, build: {dockerfile_inline: FROM b, additional_contexts: {b: 'service:z'}}}," + z, "base app(b=base:latest)", "compose-z:plan compose-a:plan(b=compose-z:plan)", ""},
		{"a: {image: app, build: {dockerfile_inline: FROM b, additional_contexts: {b: 'docker-image://base'}}}," + z, "base app(b=base)", "compose-z:plan compose-a:plan(b=compose-z:plan)", ""},
		{"a: {image: app, build: {dockerfile_inline: FROM base, additional_contexts: {base: 'docker-image://os'}}}," + z, "app(base=os) base", "", ""},
		{"a: {image: app, build: 'https://git.example/a.git', depends_on: [m]}, m: {image: db, depends_on: [z]}," + z, "base app", "", ""},
		{from("FROM base") + ", z: {image: base, build: {dockerfile_inline: FROM os}, depends_on: [a]}", "base app", "", ""},
		{from("FROM os") + ", b: {image: app, build: {dockerfile_inline: FROM os}}", "app", "compose-a:plan", ""},
		{"a: {image: app, build: {dockerfile_inline: FROM base, pull: true}}," + z, "base app", "", "services.a.build.pull: warning: no base is pulled"},
		{from("FROM app"), "app", "", "services.a.build: warning: it builds on app:latest, which is its own result"},
		{from("FROM base") + ", z: {image: base, build: {dockerfile_inline: FROM app}}", "base app", "", "services.z.build: warning: it builds on app:latest"},
		{from("FROM base") + ", z: {image: base, build: ., profiles: [x]}", "app", "", "enable the profile of service z"},
	} {
		inDir(t, "a.yml", "services: {"+c.services+"}", "Dockerfile", "ARG B\nFROM $B")
		for mode, want := range map[BuildMode]string{BuildAll: c.deploy, BuildForPlan: c.plan} {
			_, builds, said := prepared(t, testCluster(), Options{Build: mode})
			if got := strings.Join(builds, " "); want != "" && got != want {
				t.Errorf("%s: built %s, want %s", c.services, got, want)
			}
			contains(t, said.String(), cmp.Or(c.says, "!warning"))
		}
	}
}

// awayRegistry is a daemon whose registries do not answer.
type awayRegistry struct {
	fakeDaemon
	asked   []string
	have    swarm.Service
	updated client.ServiceUpdateOptions
}

func (r *awayRegistry) DistributionInspect(_ context.Context, name string, _ client.DistributionInspectOptions) (found client.DistributionInspectResult, _ error) {
	r.asked = append(r.asked, name)
	return found, errors.New("toomanyrequests")
}

func (r *awayRegistry) ServiceInspect(context.Context, string, client.ServiceInspectOptions) (client.ServiceInspectResult, error) {
	return client.ServiceInspectResult{Service: r.have}, nil
}

func (r *awayRegistry) ServiceUpdate(_ context.Context, _ string, o client.ServiceUpdateOptions) (result client.ServiceUpdateResult, _ error) {
	r.updated = o
	return result, nil
}

func TestRegistryIsAway(t *testing.T) {
	digest := "@sha256:" + strings.Repeat("a", 64)
	for _, c := range []struct {
		file, runs string
		kept       bool
	}{
		{"db:16", "db:16" + digest, true},
		{"docker.io/library/db", "db:latest" + digest, true},
		{"db:16" + digest, "db:16" + digest, true}, // with its platforms
		{"db:17", "db:16" + digest, false},
		{"db:1", "db:16" + digest, false},
	} {
		inDir(t, "a.yml", fmt.Sprintf("services: {db: {image: %q}, new: {image: %[1]q}}", c.file))
		cluster, registry := testCluster(), &awayRegistry{}
		have := &registry.have.Spec
		have.Name, have.Labels = "compose_db", map[string]string{convert.LabelNamespace: "compose", convert.LabelImage: c.file} // a change by hand keeps the label
		have.TaskTemplate = swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: c.runs}, Placement: &swarm.Placement{Platforms: []swarm.Platform{{OS: "linux"}}}}
		cluster.APIClient, cluster.services = registry, append(cluster.services, registry.have)
		d, _, said := prepared(t, cluster, Options{ResolveImage: "always"})
		p := must(d.Project(t.Context()))
		ofNew := tagged(c.file)
		if c.kept {
			ofNew = c.runs // It gets the image that its sibling has for the tag.
		}
		if len(registry.asked) != 1 || p.Services[1].Spec.TaskTemplate.ContainerSpec.Image != ofNew {
			t.Errorf("%s: asked for %v, and the new service is %s", c.file, registry.asked, asJSON(p.Services[1]))
		}
		if strings.Contains(said.String(), "keeps the image that it has: toomanyrequests") != c.kept {
			t.Errorf("%s: said %s", c.file, said)
		}
		if err := d.update(t.Context(), "id", d.stack.Services["db"], ""); err != nil || registry.updated.QueryRegistry == c.kept {
			t.Errorf("%s without managers: %v, %+v", c.file, err, registry.updated)
		}
		for _, task := range []swarm.TaskSpec{p.Services[0].Spec.TaskTemplate, registry.updated.Spec.TaskTemplate} {
			if kept := task.ContainerSpec.Image == c.runs && slices.Equal(task.Placement.Platforms, have.TaskTemplate.Placement.Platforms); kept != c.kept {
				t.Errorf("%s in place of %s: %s", c.file, c.runs, asJSON(task))
			}
		}
	}
}

func TestARemarkOnManyServicesIsSaidOnce(t *testing.T) {
	file := "x-common: &common {image: a, pull_policy: daily}\nservices:\n  a: {<<: *common, attach: false}\n  b: {<<: *common, attach: false}\n"
	for _, name := range strings.Fields("c d e f") {
		file += "  " + name + ": *common\n"
	}
	inDir(t, "a.yml", file)
	_, _, said := prepared(t, testCluster(), Options{})
	contains(t, said.String(), "a.yml:1: services.a.pull_policy: ignored: use always or missing (also for b, c, d and 2 more)\n", "!b.pull_policy", ":3: services.a.attach", ":4: services.b.attach")
}
