package deploy

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
)

// borrowedImageRisks finds a service that would get a build of another copy of the app. In a file without "name", nothing tells the
// client that "image: shop-web" means what the service web builds.
func (c *Change) borrowedImageRisks() (risks []project.Risk) {
	if c.Project.Source == nil || len(c.Project.Source.Built) == 0 {
		return nil
	}

	others := imagesOfOtherStacks(c.Cluster, c.Stack)

	for name, svc := range c.Target.Services {
		image := imageIn(svc)
		if slices.Contains(c.Project.Source.Built, name) || image == imageIn(c.Before.Services[name]) {
			continue
		}
		for _, other := range others {
			risks = append(risks, c.borrowedFrom(name, image, other)...)
		}
	}
	return risks
}

func (c *Change) borrowedFrom(service, image string, other stackImages) (risks []project.Risk) {
	repository := project.Repository(image)
	counterpart := func(name string) string { return other.stack + strings.TrimPrefix(name, c.Stack) }

	// Two checkouts can give a project two names. The same service with the same image also marks a copy of the app.
	isCopy := other.isOfProject(*c.Project.Source) || project.Repository(other.images[counterpart(service)]) == repository
	if !isCopy || !strings.HasPrefix(image+"@", repository+":latest@") {
		return nil
	}

	for _, builder := range c.Project.Source.Built {
		key := strings.TrimPrefix(builder, c.Stack+"_")
		isBuiltThere := slices.Contains(other.source.Built, counterpart(builder)) && repository == project.DefaultImage(other.stack, key)
		isBuiltHere := project.Repository(imageIn(c.Target.Services[builder])) == repository
		if isBuiltThere && !isBuiltHere {
			risks = append(risks, project.Risk{
				Name:  repository,
				Cause: fmt.Sprintf("service %s would run %s, which another stack builds, and not the build of %s", service, repository, builder),
				Fix:   fmt.Sprintf(`Add "name: %s" to the Compose file`, strings.TrimSuffix(repository, "-"+strings.ToLower(key))),
			})
		}
	}
	return risks
}
