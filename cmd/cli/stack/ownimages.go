// This file gives a preview, and a stack under another name than its project's, images of its own. Names of images are the cluster's.
// With the names of the files, staging would run production's builds, and its own builds would reach production.

package stack

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
)

// imageFacts is what a deploy knows beside the record. A Source that is not about to be deployed has the zero value.
type imageFacts struct {
	mode        BuildMode
	runByOthers map[string]bool // the repositories of the other stacks' services, as far as the user sees them

	choose  func(*types.Project) imageChoices // may be nil
	choices imageChoices                      // its result for the files that were read last
}

func (d *Deployment) imageFacts(ctx context.Context, app *appRecord) imageFacts {
	facts := imageFacts{mode: d.Build, runByOthers: map[string]bool{}}
	facts.choose = func(p *types.Project) imageChoices { return d.chooseImages(ctx, app, p) }
	for _, service := range d.services {
		if service.Spec.Labels[convert.LabelNamespace] != d.Name {
			facts.runByOthers[repositoryOf(service)] = true
		}
	}
	return facts
}

// ownImages is the outcome of renameImages.
type ownImages struct {
	// renamed has the stack's own names, by the tagged names that the files use for them.
	renamed map[string]string
	// repositories is project.Source.Repositories.
	repositories map[string]string
}

// renameImages changes the names of the project's builds, and the services' references to them. replaceBases does the rest.
func (s *Source) renameImages(stack string, p *types.Project) ownImages {
	own := ownImages{renamed: map[string]string{}, repositories: map[string]string{}}
	switch {
	case s.preview != nil:
		own.nameForPreview(s.preview, s.projectName(), p)
	case loader.NormalizeProjectName(stack) != s.projectName():
		newImageNamer(s, stack, p, own).nameAll()
	}

	for _, services := range []types.Services{p.Services, p.DisabledServices} {
		for key, service := range services {
			service.Image = own.nameOf(service.Image)
			for i, volume := range service.Volumes {
				if volume.Type == types.VolumeTypeImage {
					service.Volumes[i].Source = own.nameOf(volume.Source)
				}
			}
			services[key] = service
		}
	}
	return own
}

func (o ownImages) nameOf(image string) string { return cmp.Or(o.renamed[tagged(image)], image) }

// replaceBases makes the builds of a stack stand on its own images, in FROM and in additional contexts.
func (o ownImages) replaceBases(s *Stack) {
	if len(o.renamed) == 0 {
		return
	}

	for _, b := range s.builds {
		for name, image := range b.findBases() {
			if own := o.renamed[image]; own != "" && own != b.Tags[0] {
				b.Contexts[name] = imageContext + tagged(own)
			}
		}
	}
}

// nameForPreview renames every build. The names have the preview's prefix, so they are removed with it.
func (o ownImages) nameForPreview(v *previewer, projectName string, p *types.Project) {
	for key, service := range sorted(p.Services) {
		if service.Build == nil || !v.builds && service.Image != "" {
			continue
		}

		usual := cmp.Or(service.Image, project.DefaultImage(v.Of, key))
		names := append(service.Build.Tags, usual, project.DefaultImage(v.Stack, key))
		if service.Image == "" {
			names = append(names, project.DefaultImage(projectName, key))
		}

		service.Image = cmp.Or(o.renamed[tagged(usual)], v.ImagePrefix()+strings.ToLower(key))
		for _, name := range names {
			o.renamed[tagged(name)] = service.Image
		}
		service.Build.Tags = nil
		service.Build.CacheTo = nil
		p.Services[key] = service
	}
}

// imageNamer chooses the names for an ordinary stack. It decides by repository, so that a new tag changes nothing.
type imageNamer struct {
	ownImages
	imageFacts
	source         *Source
	stack, project string
	builders       types.Services    // the services with the key build, enabled or not
	isEnabled      map[string]bool   // by the key of a service
	runs           map[string]bool   // the repositories of the deployed services
	remembered     map[string]string // what the last deploy has chosen
	others         project.OthersImages
}

func newImageNamer(s *Source, stack string, p *types.Project, own ownImages) *imageNamer {
	n := &imageNamer{
		ownImages: own, imageFacts: s.images, source: s, stack: stack, project: s.projectName(),
		builders: types.Services{}, isEnabled: map[string]bool{}, runs: map[string]bool{},
		remembered: s.app.deployedFrom.Repositories, others: s.app.OthersImages,
	}
	for key, service := range p.AllServices() {
		if service.Build != nil {
			n.builders[key] = service
			_, n.isEnabled[key] = p.Services[key]
		}
	}
	for _, service := range s.app.services {
		n.runs[repositoryOf(service)] = true
	}
	return n
}

func (n *imageNamer) nameAll() {
	for key, service := range n.builders {
		if service.Image == "" {
			n.followDefaultName(key)
		}
	}

	// Only the record says what other stacks have, and remembers the choice.
	if !n.source.app.takesSource {
		return
	}
	for key, service := range sorted(n.builders) {
		if service.Image != "" && !strings.Contains(service.Image, "@") {
			n.nameImage(key, service.Image)
		}
	}
	for key, service := range sorted(n.builders) {
		n.dropTagsOfOthers(key, service)
	}
}

// followDefaultName is for a service without the key image. It builds STACK-KEY anyway, but the other services call that PROJECT-KEY.
func (n *imageNamer) followDefaultName(key string) {
	usual := project.DefaultImage(n.project, key)
	own := project.DefaultImage(n.stack, key)
	isWritten := slices.ContainsFunc(slices.Collect(maps.Values(n.builders)), func(other types.ServiceConfig) bool {
		return tagged(other.Image) == tagged(usual)
	})

	// The image of a disabled service may have been built by hand, under its usual name.
	isOwn := n.isEnabled[key] || n.runs[own] || n.isLatestOfOthers(usual)
	if isOwn && !isWritten {
		n.renamed[tagged(usual)] = own
	}
}

// nameImage decides about the key image of a service that has the key build.
func (n *imageNamer) nameImage(key, image string) {
	repository := project.Repository(image)
	if n.isNamedAfterStack(repository) {
		return
	}

	own := n.ownRepository(key, repository)
	isBuilt := n.isBuilt(repository)
	var yields bool
	switch {
	case n.source.isText():
		yields = n.hasYielded(repository) && n.runs[own]
	case isBuilt:
		yields = n.mustYield(repository, n.runs[repository])
	case !strings.Contains(repository, "/"): // With a slash, CI or a vendor has pushed the image.
		yields = n.hasYielded(repository) || n.isLatestOfOthers(image)
	}

	switch {
	case yields:
		n.renamed[tagged(image)] = own + strings.TrimSuffix(strings.TrimPrefix(tagged(image), repository), ":latest")
		n.repositories[repository] = own
	case n.hasYielded(repository): // The next build needs it.
		n.repositories[repository] = own
	case isBuilt || n.remembered[repository] != "":
		n.repositories[repository] = repository
	}
}

// dropTagsOfOthers removes what the stack must not move from build.tags. References to such a tag get the service's image.
func (n *imageNamer) dropTagsOfOthers(key string, service types.ServiceConfig) {
	image := n.nameOf(cmp.Or(service.Image, project.DefaultImage(n.stack, key)))
	_, isDeployed := n.source.app.services[n.stack+"_"+key]
	_, isRenamed := n.renamed[tagged(service.Image)]

	var kept []string
	for _, tag := range service.Build.Tags {
		repository := project.Repository(tag)
		isDecided := n.repositories[repository] != ""
		if !isDecided && !n.isNamedAfterStack(repository) {
			n.repositories[repository] = repository
			if isRenamed || n.mustYield(repository, isDeployed) {
				n.repositories[repository] = project.DefaultImage(n.stack, key)
			}
		}

		isPulled := strings.Contains(repository, "/") && !n.buildsService(key) && !n.source.isText()
		if isPulled || cmp.Or(n.repositories[repository], repository) == repository {
			kept = append(kept, tag)
		} else if n.renamed[tagged(tag)] == "" {
			n.renamed[tagged(tag)] = image
		}
	}
	service.Build.Tags = kept
}

// mustYield reports whether the stack must not build in a repository. hasIt says that its deployed services have done so.
func (n *imageNamer) mustYield(repository string, hasIt bool) bool {
	switch {
	case n.hasYielded(repository), slices.Contains(n.others.Repositories, repository):
		return true
	case hasIt, n.remembered[repository] == repository:
		return false // Another name would restart its services.
	case n.others.Partial, n.runByOthers[repository]:
		return true
	}

	// The name of a folder does not tell that there will be a second stack, and a name with a slash may be pushed after the deploy.
	return !strings.Contains(repository, "/") || n.source.nameInFiles() != ""
}

func (n *imageNamer) hasYielded(repository string) bool {
	return cmp.Or(n.remembered[repository], repository) != repository
}

// isLatestOfOthers reports whether an image that this deploy does not build is whatever another stack has built last.
// A tag other than "latest" names one version, which somebody has chosen.
func (n *imageNamer) isLatestOfOthers(image string) bool {
	repository := project.Repository(image)
	isUnknown := n.others.Partial && !n.runs[repository]
	isOthers := slices.Contains(n.others.Repositories, repository) || isUnknown && isNamedAfter(repository, n.project)
	return isOthers && tagged(image) == repository+":latest"
}

// ownRepository returns the stack's name for a repository of the files. Services that share an image share it, also those added later.
func (n *imageNamer) ownRepository(key, repository string) string {
	if chosen := cmp.Or(n.repositories[repository], repository); chosen != repository {
		return chosen
	}

	first := project.DefaultImage(n.stack, key)
	if !n.hasYielded(repository) {
		return first
	}
	for other, service := range n.builders {
		hasLeft := project.Repository(service.Image) != repository
		if hasLeft && n.remembered[repository] == project.DefaultImage(n.stack, other) {
			return first // That service needs its name for another image now.
		}
	}
	return n.remembered[repository]
}

// isNamedAfterStack reports whether a repository is the stack's by its name, as "shop-app" is for shop, but "shop-admin-app" of the
// project shop-admin is not.
func (n *imageNamer) isNamedAfterStack(repository string) bool {
	isProjects := len(n.project) > len(n.stack) && isNamedAfter(repository, n.project)
	return isNamedAfter(repository, n.stack) && !isProjects
}

// isBuilt reports whether this deploy builds an image of a repository.
func (n *imageNamer) isBuilt(repository string) bool {
	for key, service := range n.builders {
		if project.Repository(service.Image) == repository && n.buildsService(key) {
			return true
		}
	}
	return false
}

func (n *imageNamer) buildsService(key string) bool {
	if !n.isEnabled[key] || n.mode == BuildNone || n.mode == BuildMissing {
		return false
	}
	return !n.choices.pulled[key] && !lacksDockerfile(n.builders[key].Build)
}

func isNamedAfter(repository, stack string) bool {
	rest, hasPrefix := strings.CutPrefix(repository+"-", strings.ToLower(stack))
	hasSeparator := strings.HasPrefix(rest, "-") || strings.HasPrefix(rest, "_")
	return hasPrefix && hasSeparator && !strings.Contains(repository, "/")
}

func repositoryOf(service swarm.Service) string {
	return project.Repository(orZero(service.Spec.TaskTemplate.ContainerSpec).Image)
}
