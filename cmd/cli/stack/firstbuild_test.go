package stack

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/opencontainers/go-digest"

	"skein/manager/api/imagecheck"
	"skein/manager/api/preview"
	"skein/manager/api/project"
	builder "skein/runtime/build/client"
)

// knownImages stands for a cluster and its registries. A name that it lacks is not found.
type knownImages map[string]string

func (k knownImages) lookUp(image, _ string) (found client.DistributionInspectResult, _ error) {
	found.Descriptor.Digest = digest.FromString(image)
	switch where := k[image]; where {
	case "":
		return client.DistributionInspectResult{}, errdefs.ErrNotFound
	case "outage":
		return client.DistributionInspectResult{}, errors.New("timeout")
	case "build", "load":
		found.Descriptor.Annotations = map[string]string{project.AnnotationClusterImage: where}
	case "build and registry":
		found.Descriptor.Annotations = map[string]string{project.AnnotationClusterImage: "build", imagecheck.AnnotationRegistryDigest: "sha256:1"}
	}
	return found, nil
}

func TestFirstBuild(t *testing.T) {
	const release = "acme/app:2"
	service := func(key, image, policy string) string {
		if policy != "" {
			policy = ", pull_policy: " + policy
		}
		return fmt.Sprintf("%s: {image: %q, build: .%s},", key, image, policy)
	}
	web := func(policy string) string { return service("web", release, policy) }

	pulled := []string{"is pulled instead of built", "!BUILD", "!ERROR"}
	built := []string{"BUILD", "!warning", "!ERROR"}
	builtBecause := func(why string) []string { return []string{"BUILD", "instead of pulled", why, "!ERROR"} }
	refused := []string{"ERROR", "ASKED NOW", `"pull_policy: missing"`, `"pull_policy: build"`, "!BUILD"}

	builtWeb := project.Record{PastBuilds: map[string][]string{"web": {"shop-web"}}}
	inForce := &project.Source{Builds: map[string]project.Build{"web": {}}}

	for _, c := range []struct {
		name, services string
		images         knownImages // nil: the registry has the release
		record         project.Record
		runs           string // the image of the deployed service web
		options        func(*Options)
		want           []string
	}{
		{name: "missing", services: web("missing"), want: pulled},
		{name: "if_not_present", services: web("if_not_present"), want: pulled},
		{name: "always", services: web("always"), want: pulled},
		{name: "daily", services: web("daily"), options: func(o *Options) { o.Strict = false }, want: pulled},
		{name: "build", services: web("build"), want: built},
		{name: "never", services: web("never"), want: built},
		{name: "a plan", services: web("missing"), options: func(o *Options) { o.Build = BuildForPlan }, want: pulled},
		{name: "a preview", services: web("missing"), options: func(o *Options) { o.Preview = &preview.Preview{} }, want: built},
		{name: "stack deploy --build", services: web("missing"), options: func(o *Options) { o.ComposeFirst = false }, want: built},
		{name: "it has run the registry's image so far", services: web("missing"), runs: release, want: pulled},
		{name: "it was loaded", services: web("missing"), images: knownImages{release: "load"}, want: pulled},

		{name: "built before", services: web("always"), record: builtWeb, runs: release, want: builtBecause("built it before")},
		{
			name: "built under another key", services: web("always"),
			record: project.Record{PastBuilds: map[string][]string{"app": {"acme/app"}}}, want: builtBecause("built it before"),
		},
		{name: "built, says a leader of 0.16.0", services: web("always"), record: project.Record{Source: inForce}, want: builtBecause("built it before")},
		{name: "built before a purge", services: web("always"), record: project.Record{Source: inForce, Purged: true}, want: pulled},
		{
			name: "built without a record", services: web("always"), runs: "acme/app:1",
			images: knownImages{release: "registry", "acme/app:1": "build"}, want: builtBecause("built it before"),
		},
		{name: "built by another stack", services: web("missing"), images: knownImages{release: "build"}, want: builtBecause("image rm --cluster")},
		{name: "a sibling builds it", services: web("missing") + service("worker", release, "build"), want: builtBecause("service worker builds")},

		{name: "never pushed", services: web("missing"), images: knownImages{}, want: builtBecause("does not serve")},
		{name: "a mistyped tag", services: web("missing"), runs: "acme/app:1", images: knownImages{"acme/app:1": "registry"}, want: pulled},
		{name: "an outage", services: web("missing"), images: knownImages{release: "outage"}, want: pulled},
		{name: "an outage, no slash", services: service("web", "app:2", "missing"), images: knownImages{"app:2": "outage"}, want: builtBecause("timeout")},

		{name: "no policy", services: web(""), want: refused},
		{name: "no policy, and it runs the release", services: web(""), runs: release, want: refused},
		{name: "no policy, and a build hides the release", services: web(""), images: knownImages{release: "build and registry"}, want: refused},
		{name: "no policy on a sibling", services: web("missing") + service("worker", release, ""), want: refused},
		{name: "no policy, but a sibling says build", services: web("") + service("worker", release, "build"), want: built},
		{name: "no policy, built before", services: web(""), record: builtWeb, want: built},
		{name: "no policy, built without a record", services: web(""), runs: release, images: knownImages{release: "build and registry"}, want: built},
		{name: "no policy, a new tag", services: web(""), images: knownImages{}, want: built},
		{name: "no policy, an outage", services: web(""), images: knownImages{release: "outage"}, want: built},
		{name: "no policy, latest", services: service("web", "acme/app", ""), images: knownImages{"acme/app:latest": "registry"}, want: built},
		{name: "no policy, no slash", services: service("web", "app:2", ""), images: knownImages{"app:2": "registry"}, want: built},
	} {
		t.Run(c.name, func(t *testing.T) {
			inDir(t, "Dockerfile", "FROM os", "a.yml", "name: shop\nservices: {"+c.services+"}")
			said := &terminal{}
			d := firstBuildDeployment(said, c.images, c.record)
			if c.options != nil {
				c.options(&d.Options)
			}
			if c.runs != "" {
				spec := swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: c.runs + "@" + digest.FromString("").String()}}}
				spec.Name = "shop_web"
				spec.Labels = map[string]string{convert.LabelNamespace: "shop", readerLabel: readerCompose}
				d.services = append(d.services, swarm.Service{ID: "web", Spec: spec})
			}

			if err := d.prepare(t.Context(), must(Open(Input{Files: []string{"a.yml"}}))); err != nil {
				fmt.Fprintln(said, "ERROR", err)
			}

			contains(t, said.String(), c.want...)
			if _, isStale := d.lookedUp[release]; isStale && strings.Contains(said.String(), "BUILD") {
				t.Error("the build would be pinned to what its name meant before")
			}
		})
	}
}

// firstBuildDeployment prints its builds, and refuses every risk.
func firstBuildDeployment(said *terminal, images knownImages, record project.Record) *Deployment {
	if images == nil {
		images = knownImages{"acme/app:2": "registry"}
	}

	d := &Deployment{cluster: testCluster(), cli: said, built: map[string]string{}}
	d.Options = Options{Name: "shop", Quiet: true, Strict: true, ComposeFirst: true, Build: BuildAll}
	d.LookUpImage = images.lookUp
	d.CompareImage = images.lookUp
	d.Record = func() (*project.Record, error) { return &record, nil }
	d.Builder = func(b builder.Options, _ string) error {
		fmt.Fprintln(said, "BUILD", b.Tags[0])
		return nil
	}
	d.RefuseRisks = func(refusals []project.PlanNotice, askNow bool) error {
		if askNow {
			fmt.Fprintln(said, "ASKED NOW")
		}
		if len(refusals) > 0 {
			return errors.New(refusals[0].Text)
		}
		return nil
	}
	return d
}

func TestPulledImageOfASecondStack(t *testing.T) {
	for _, c := range []struct {
		name, imagesFrom, want string
		pulledThere            []string
	}{
		{name: "a deploy keeps the written name", want: "acme/app:2"},
		{name: "so does a promotion of a stack that pulls", imagesFrom: "staging", pulledThere: []string{"web"}, want: "acme/app:2"},
		{name: "a promotion takes the other stack's build", imagesFrom: "staging", want: "shop-web:2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inDir(t, "Dockerfile", "FROM os", "a.yml", "name: vendor\nservices: {web: {image: 'acme/app:2', build: ., pull_policy: missing}, own: {build: .}}")
			d := firstBuildDeployment(&terminal{}, nil, project.Record{})
			d.ImagesFrom = c.imagesFrom
			d.Release = func() (project.Release, error) {
				return project.Release{Deploy: "staging.1", Pulled: c.pulledThere, Images: map[string]project.BuiltImage{"web": {}, "own": {}}}, nil
			}

			if err := d.prepare(t.Context(), must(Open(Input{Files: []string{"a.yml"}}))); err != nil {
				t.Fatal(err)
			}

			got := d.stack.Services["web"].TaskTemplate.ContainerSpec.Image
			if isBuilt := d.built[got] != ""; got != c.want || isBuilt != (got != "acme/app:2") {
				t.Errorf("web gets %s (built: %v), want %s", got, isBuilt, c.want)
			}
		})
	}
}

func TestASilentRegistryHoldsNoOtherUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &Deployment{}
		d.CompareImage = func(image, _ string) (client.DistributionInspectResult, error) {
			if image == "a.test/silent:1" {
				<-t.Context().Done()
			}
			return knownImages{image: "registry"}.lookUp(image, "")
		}

		lookups := d.askRegistries([]string{"a.test/silent:1", "b.test/app:1"})

		if lookups["a.test/silent:1"].isInRegistry() || !lookups["b.test/app:1"].isInRegistry() {
			t.Errorf("got %+v", lookups)
		}
	})
}
