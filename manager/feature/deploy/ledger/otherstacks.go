package ledger

import (
	"slices"
	"strings"

	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// StackImages is what one stack runs.
type StackImages struct {
	Stack  string
	Images map[string]string // by the name of the service
	Source project.Source
}

// ImagesOfOtherStacks leaves out previews, which never build under a name of the files.
func ImagesOfOtherStacks(tx store.ReadTx, own string) map[string]StackImages {
	others := map[string]StackImages{}
	for _, svc := range tx.Services() {
		stack := StackOf(svc.Spec)
		container := svc.Spec.TaskTemplate.ContainerSpec
		if stack == "" || stack == own || container == nil {
			continue
		}
		if _, _, isPreview := preview.Split(stack); isPreview {
			continue
		}

		if _, isListed := others[stack]; !isListed {
			others[stack] = StackImages{Stack: stack, Images: map[string]string{}, Source: appvars.SourceAt(tx, stack, appvars.AfterAllRevisions)}
		}
		others[stack].Images[svc.Spec.Name] = container.Image
	}
	return others
}

// Builds reports whether the stack's files build an image that it runs. The digest finds the names from build.tags.
func (s StackImages) Builds(image string) bool {
	_, digest, isPinned := strings.Cut(image, "@")
	return slices.ContainsFunc(s.Source.Built, func(service string) bool {
		built := s.Images[service]
		return built == image || isPinned && strings.HasSuffix(built, "@"+digest)
	})
}

func (s StackImages) IsOfProject(source project.Source) bool {
	return source.Inputs.Project != "" && source.Inputs.Project == s.Source.Inputs.Project
}
