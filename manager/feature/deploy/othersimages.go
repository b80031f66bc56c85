// This file keeps a stack from the images that other stacks build. The client chooses the names (cmd/cli/stack/ownimages.go), but it
// may not see those stacks.

package deploy

import (
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// stackImages is what one stack runs.
type stackImages struct {
	stack  string
	images map[string]string // by the name of the service
	source project.Source
}

// imagesOfOtherStacks leaves out previews, which never build under a name of the files.
func imagesOfOtherStacks(tx store.ReadTx, own string) map[string]stackImages {
	others := map[string]stackImages{}
	for _, svc := range tx.Services() {
		stack := stackOf(svc.Spec)
		container := svc.Spec.TaskTemplate.ContainerSpec
		if stack == "" || stack == own || container == nil {
			continue
		}
		if _, _, isPreview := preview.Split(stack); isPreview {
			continue
		}

		if _, isListed := others[stack]; !isListed {
			others[stack] = stackImages{stack: stack, images: map[string]string{}, source: appvars.SourceAt(tx, stack, appvars.AfterAllRevisions)}
		}
		others[stack].images[svc.Spec.Name] = container.Image
	}
	return others
}

// builds reports whether the stack's files build an image that it runs. The digest finds the names from build.tags.
func (s stackImages) builds(image string) bool {
	_, digest, isPinned := strings.Cut(image, "@")
	return slices.ContainsFunc(s.source.Built, func(service string) bool {
		built := s.images[service]
		return built == image || isPinned && strings.HasSuffix(built, "@"+digest)
	})
}

func (s stackImages) isOfProject(source project.Source) bool {
	return source.Inputs.Project != "" && source.Inputs.Project == s.source.Inputs.Project
}

// othersImages returns project.Record.OthersImages. An unrelated stack that only runs an image does not count: it wants these builds.
func othersImages(tx store.ReadTx, stack string, source project.Source, user *api.User) project.OthersImages {
	isOwn := map[string]bool{}
	for _, svc := range servicesOf(tx, stack) {
		if container := svc.Spec.TaskTemplate.ContainerSpec; container != nil {
			isOwn[project.Repository(container.Image)] = true
		}
	}

	found := project.OthersImages{Partial: !user.IsAdmin()}
	for _, other := range imagesOfOtherStacks(tx, stack) {
		for _, image := range other.images {
			repository := project.Repository(image)
			mayKnow := !found.Partial || isOwn[repository]
			if mayKnow && (other.builds(image) || other.isOfProject(source)) {
				found.Repositories = withName(found.Repositories, repository)
			}
		}
	}
	return found
}

// imageIn returns the image of a revision's service, or "" for the zero value.
func imageIn(svc service) string {
	if svc.Spec == nil || svc.Spec.TaskTemplate.ContainerSpec == nil {
		return ""
	}
	return svc.Spec.TaskTemplate.ContainerSpec.Image
}
