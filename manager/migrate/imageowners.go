package migrate

import (
	"maps"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
)

// Releases up to 0.15.0 did not record which stack has built an image, so every deployer could run it.
var imageOwners = documentStep("image-owners", "images", addImageOwners)

// builtServices reads the sources of deploys without their files, by STACK.REVISION.
const builtServices store.Collection[struct{ Built []string }] = "deploy-sources"

// addImageOwners gives a build to the stacks whose files build in the repository that it was made in.
func addImageOwners(tx store.ReadTx, _ string, image fields) {
	names := get[[]string](image, "Names")
	if !get[bool](image, "Built") || len(names) == 0 || image["Stacks"] != nil {
		return
	}
	repository := repositoryOf(names[0])

	owners := map[string]bool{}
	for _, deploy := range builtServices.Names(tx, "") {
		stack := deploy[:max(0, strings.LastIndexByte(deploy, '.'))]
		if repository != "" && !owners[stack] && buildsIn(tx, stack, deploy, repository) {
			owners[stack] = true
		}
	}
	if len(owners) > 0 {
		image.set("Stacks", slices.Sorted(maps.Keys(owners)))
	}
}

// buildsIn reports whether a deploy, or a plan of its files, builds an image in a repository.
func buildsIn(tx store.ReadTx, stack, deploy, repository string) bool {
	built := builtServices.Get(tx, deploy).Value.Built
	if len(built) == 0 {
		return false
	}

	services := get[map[string]fields](deployRevisions.Get(tx, deploy).Value, "Services")
	for _, service := range built {
		nameInPlans := strings.ToLower(stack + "-" + strings.TrimPrefix(service, stack+"_"))
		if repositoryOf(nameInPlans) == repository {
			return true
		}

		container := get[swarm.ServiceSpec](services[service], "Spec").TaskTemplate.ContainerSpec
		if container != nil && repositoryOf(container.Image) == repository {
			return true
		}
	}
	return false
}

// repositoryOf returns "" for what is no name of an image.
func repositoryOf(image string) string {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return ""
	}
	return named.Name()
}
