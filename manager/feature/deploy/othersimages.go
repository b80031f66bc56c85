// This file keeps a stack from the images that other stacks build. The client chooses the names (cmd/cli/stack/ownimages.go), but it
// may not see those stacks.

package deploy

import (
	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// othersImages returns project.Record.OthersImages. An unrelated stack that only runs an image does not count: it wants these builds.
func othersImages(tx store.ReadTx, stack string, source project.Source, user *api.User) project.OthersImages {
	isOwn := map[string]bool{}
	for _, svc := range ledger.ServicesOf(tx, stack) {
		if container := svc.Spec.TaskTemplate.ContainerSpec; container != nil {
			isOwn[project.Repository(container.Image)] = true
		}
	}

	found := project.OthersImages{Partial: !user.IsAdmin()}
	for _, other := range ledger.ImagesOfOtherStacks(tx, stack) {
		for _, image := range other.Images {
			repository := project.Repository(image)
			mayKnow := !found.Partial || isOwn[repository]
			if mayKnow && (other.Builds(image) || other.IsOfProject(source)) {
				found.Repositories = ledger.WithName(found.Repositories, repository)
			}
		}
	}
	return found
}
