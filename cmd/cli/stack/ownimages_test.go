package stack

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/preview"
	"skein/manager/api/project"
)

func serviceWithImage(stack, key, image string) swarm.Service {
	var service swarm.Service
	service.Spec.Name = stack + "_" + key
	service.Spec.Labels = map[string]string{convert.LabelNamespace: stack, convert.LabelImage: image}
	service.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: tagged(image)}
	return service
}

// describeImages returns "KEY=IMAGE" for each service, followed by "+TAG" and "<BASE" for its build.
func describeImages(s *Stack) string {
	var services []string
	for key, spec := range sorted(s.Services) {
		text := key + "=" + spec.TaskTemplate.ContainerSpec.Image
		if b, isBuilt := s.builds[key]; isBuilt {
			text = strings.Join(slices.Concat([]string{text}, b.Tags[1:]), "+")
			for _, source := range sorted(b.Contexts) {
				text += "<" + strings.TrimPrefix(source, imageContext)
			}
		}
		services = append(services, text)
	}
	return strings.Join(services, " ")
}

func TestOwnImages(t *testing.T) {
	const (
		implicit = "web: {build: .}, worker: {image: shop-web}"
		written  = "web: {image: shop-app, build: .}, worker: {image: 'shop-app:latest'}"
		pushed   = "web: {image: 'acme/web:2', build: .}"
		withTags = "web: {build: {context: ., tags: ['acme/web:2']}}, worker: {image: 'acme/web:2'}"
		disabled = "base: {build: ., profiles: [x]}, web: {build: {dockerfile_inline: FROM shop-base}}"
	)
	type names = map[string]string

	tests := []struct {
		name, services string
		stack          string // staging by default
		folder         string // the project's name, if the file has none; otherwise it says "name: shop"
		noBuild        bool
		isPreview      bool
		isDeployer     bool
		runs           string // the deployed image of web
		remembered     names
		othersBuild    string
		othersRun      string
		want           string
		wantRemembered names // not checked if nil
	}{
		{name: "the project's own name never yields", stack: "shop", services: written, othersBuild: "shop-app", want: "web=shop-app worker=shop-app:latest"},
		{name: "a default name", services: implicit, want: "web=staging-web worker=staging-web"},
		{name: "a default name without builds", services: implicit, noBuild: true, want: "web=staging-web worker=staging-web"},
		{name: "another tag of a default name", services: "web: {build: .}, worker: {image: 'shop-web:1'}", want: "web=staging-web worker=shop-web:1"},
		{name: "a written name", services: written, want: "web=staging-web worker=staging-web", wantRemembered: names{"shop-app": "staging-web"}},
		{name: "a name after the stack", stack: "shop", folder: "repo", services: written, othersBuild: "shop-app", want: "web=shop-app worker=shop-app:latest"},
		{name: "a name after a longer project", stack: "shop", folder: "shop-app", services: written, want: "web=shop-web worker=shop-web"},
		{
			name:     "bases",
			services: "base: {build: .}, a: {build: {dockerfile_inline: FROM shop-base}}, b: {build: {additional_contexts: {x: 'docker-image://shop-base'}}}",
			want:     "a=staging-a<staging-base:latest b=staging-b<staging-base:latest base=staging-base",
		},

		{name: "an existing stack keeps its name", services: pushed, runs: "acme/web:1", want: "web=acme/web:2", wantRemembered: names{"acme/web": "acme/web"}},
		{name: "also if another stack only uses it", services: pushed, runs: "acme/web:1", othersRun: "acme/web:1", want: "web=acme/web:2"},
		{name: "also after its removal", services: pushed, remembered: names{"acme/web": "acme/web"}, othersRun: "acme/web:1", want: "web=acme/web:2"},
		{name: "but not if another stack builds it", services: pushed, runs: "acme/web:1", othersBuild: "acme/web", want: "web=staging-web:2"},
		{name: "and it never returns to it", folder: "repo", services: pushed, remembered: names{"acme/web": "staging-web"}, want: "web=staging-web:2"},
		{
			name: "a service that is added later", services: "a: {image: shop-app, build: .}, web: {image: shop-app, build: .}",
			remembered: names{"shop-app": "staging-web"}, want: "a=staging-web web=staging-web",
		},
		{
			name: "a service that leaves the shared image", services: "a: {image: shop-app, build: .}, web: {build: .}",
			remembered: names{"shop-app": "staging-web"}, want: "a=staging-a web=staging-web",
		},

		{name: "a lone stack may push its image", folder: "repo", services: pushed, want: "web=acme/web:2"},
		{name: "a second name may not", services: pushed, want: "web=staging-web:2"},
		{name: "nor may a new stack if another runs it", folder: "repo", services: pushed, othersRun: "acme/web:1", want: "web=staging-web:2"},
		{name: "nor may a deployer", folder: "repo", services: pushed, isDeployer: true, want: "web=staging-web:2"},

		{name: "tags of a second name", services: withTags, want: "web=staging-web worker=staging-web"},
		{name: "tags of a lone stack", folder: "repo", services: withTags, want: "web=staging-web+acme/web:2 worker=acme/web:2"},
		{name: "tags of an existing stack", services: withTags, runs: "staging-web", want: "web=staging-web+acme/web:2 worker=acme/web:2"},
		{name: "tags that another stack has", services: withTags, runs: "staging-web", othersBuild: "acme/web", want: "web=staging-web worker=staging-web"},

		{
			name: "no build of what CI has pushed", services: pushed, noBuild: true, othersBuild: "acme/web", remembered: names{"acme/web": "staging-web"},
			want: "web=acme/web:2", wantRemembered: names{"acme/web": "staging-web"},
		},
		{name: "no build of production's image", services: written, noBuild: true, othersBuild: "shop-app", want: "web=staging-web worker=staging-web"},
		{name: "no build by a deployer", services: written, noBuild: true, isDeployer: true, want: "web=staging-web worker=staging-web"},
		{name: "no build after a build", services: written, noBuild: true, remembered: names{"shop-app": "staging-web"}, want: "web=staging-web worker=staging-web"},
		{name: "no build of an image made by hand", services: written, noBuild: true, want: "web=shop-app worker=shop-app:latest"},
		{name: "no build of one version", services: "web: {image: 'app:3', build: .}", noBuild: true, othersBuild: "app", want: "web=app:3"},
		{name: "a vendor's file", services: "web: {image: acme/web, build: gone}", othersBuild: "acme/web", want: "web=acme/web"},
		{name: "a disabled base that production builds", services: disabled, othersBuild: "shop-base", want: "web=staging-web<staging-base:latest"},
		{name: "a disabled base made by hand", services: disabled, want: "web=staging-web"},

		{name: "a preview of staging", stack: "staging--pr", isPreview: true, services: implicit, want: "web=staging--pr_web worker=staging--pr_web"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			file := "services: {" + test.services + "}"
			if test.folder == "" {
				file += "\nname: shop"
			}
			inDir(t, "a.yml", file, "Dockerfile", "FROM os")
			stack := cmp.Or(test.stack, "staging")

			d := &Deployment{cluster: &cluster{}, Options: Options{Name: stack, Build: BuildAll}}
			if test.noBuild {
				d.Build = BuildNone
			}
			if test.runs != "" {
				d.services = append(d.services, serviceWithImage(stack, "web", test.runs))
			}
			if test.othersRun != "" {
				d.services = append(d.services, serviceWithImage("blog", "web", test.othersRun))
			}

			source := must(Open(Input{Files: []string{"a.yml"}}))
			source.useRecord(&project.Record{
				Source:       &project.Source{Inputs: project.Inputs{Project: test.folder}, Repositories: test.remembered},
				OthersImages: project.OthersImages{Repositories: strings.Fields(test.othersBuild), Partial: test.isDeployer},
			})
			source.app.services = d.Before()
			source.images = d.imageFacts(t.Context(), &source.app)
			if test.isPreview {
				source.preview = &previewer{Preview: preview.Preview{Stack: stack, Of: "staging", Name: "pr"}, builds: true}
			}

			s := must(source.ReadCompose(t.Context(), stack))

			if got := describeImages(s); got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
			if got := s.source.Repositories; test.wantRemembered != nil && !maps.Equal(got, test.wantRemembered) {
				t.Errorf("remembers %v, want %v", got, test.wantRemembered)
			}
		})
	}
}

func TestNoBuildDoesNotLeaveOwnImageForAnotherBuild(t *testing.T) {
	tests := []struct {
		name, runs      string
		isClustersImage bool
		wantRisks       int
	}{
		{name: "production has built the name", runs: "staging-web", isClustersImage: true, wantRisks: 1},
		{name: "CI has pushed it", runs: "staging-web"},
		{name: "the service has that name already", runs: "acme/web", isClustersImage: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			wanted := serviceWithImage("staging", "web", "acme/web").Spec
			d := &Deployment{cluster: &cluster{services: []swarm.Service{serviceWithImage("staging", "web", test.runs)}}}
			d.Name = "staging"
			d.ResolveImage = "always"
			d.stack = &Stack{Services: map[string]*swarm.ServiceSpec{"web": &wanted}, repositories: map[string]string{"acme/web": "staging-web"}}
			d.LookUpImage = func(string, string) (found client.DistributionInspectResult, _ error) {
				if test.isClustersImage {
					found.Descriptor.Annotations = map[string]string{project.AnnotationRegistryNotAsked: "true"}
				}
				return found, nil
			}

			d.judgeHiddenImages(t.Context(), &appRecord{})

			if len(d.stack.risks) != test.wantRisks {
				t.Errorf("risks: %v", d.stack.risks)
			}
		})
	}
}
