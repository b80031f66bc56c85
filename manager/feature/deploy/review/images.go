package review

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

// borrowedImageRisks finds a service that would get a build of another copy of the app. In a file without "name", nothing tells the
// client that "image: shop-web" means what the service web builds.
func (c *Change) borrowedImageRisks() (risks []project.Risk) {
	if c.Project.Source == nil || len(c.Project.Source.Built) == 0 {
		return nil
	}

	others := ledger.ImagesOfOtherStacks(c.Cluster, c.Stack)

	for name, svc := range c.Target.Services {
		image := ledger.ImageIn(svc)
		if slices.Contains(c.Project.Source.Built, name) || image == ledger.ImageIn(c.Before.Services[name]) {
			continue
		}
		for _, other := range others {
			risks = append(risks, c.borrowedFrom(name, image, other)...)
		}
	}
	return risks
}

func (c *Change) borrowedFrom(service, image string, other ledger.StackImages) (risks []project.Risk) {
	repository := project.Repository(image)
	counterpart := func(name string) string { return other.Stack + strings.TrimPrefix(name, c.Stack) }

	// Two checkouts can give a project two names. The same service with the same image also marks a copy of the app.
	isCopy := other.IsOfProject(*c.Project.Source) || project.Repository(other.Images[counterpart(service)]) == repository
	if !isCopy || !strings.HasPrefix(image+"@", repository+":latest@") {
		return nil
	}

	for _, builder := range c.Project.Source.Built {
		key := strings.TrimPrefix(builder, c.Stack+"_")
		isBuiltThere := slices.Contains(other.Source.Built, counterpart(builder)) && repository == project.DefaultImage(other.Stack, key)
		isBuiltHere := project.Repository(ledger.ImageIn(c.Target.Services[builder])) == repository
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
