// This file warns of images that a deploy takes from the cluster although their names look like a registry's. Only the client knows
// which images this deploy has built, and for those nobody expects a registry to be asked.

package stack

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/client"

	"skein/manager/api/project"
	"skein/runtime/shellquote"
)

// warnOfHiddenImages adds one notice for all such images. It takes the lookups that Project needs anyway, with their registry logins.
func (d *Deployment) warnOfHiddenImages(ctx context.Context, logins map[string]string) {
	built := slices.Collect(maps.Values(d.built))

	var names, arguments []string
	for image, login := range sorted(logins) {
		if !strings.Contains(image, "/") || slices.Contains(built, image) {
			continue
		}

		// Project gets the same result, and reports an error.
		found, err := d.DistributionInspect(ctx, image, client.DistributionInspectOptions{EncodedRegistryAuth: login})
		if err == nil && found.Descriptor.Annotations[project.AnnotationRegistryNotAsked] != "" {
			d.judgeReturnToSharedName(image)
			names = append(names, image)
			arguments = append(arguments, shellquote.Word(image))
		}
	}
	if len(names) == 0 {
		return
	}

	text := fmt.Sprintf(`the registry was not asked for %s, because this cluster has its own image of that name. `+
		`To deploy what was pushed, run "skein image rm --cluster %s" and deploy again. A build that was never pushed may then be garbage-collected`,
		strings.Join(names, ", "), strings.Join(arguments, " "))
	d.stack.notices = append(d.stack.notices, project.PlanNotice{Severity: project.Warns, Text: text})
}

// judgeReturnToSharedName is for a name of the files that the cluster has built. A deploy without builds takes such a name as written,
// expecting the registry's image. A service that has run the stack's own build would get another stack's.
func (d *Deployment) judgeReturnToSharedName(image string) {
	repository := project.Repository(image)
	own := d.stack.repositories[repository]
	if own == "" || own == repository {
		return
	}

	deployed := d.Before()
	for _, spec := range sorted(d.stack.Services) {
		if tagged(spec.TaskTemplate.ContainerSpec.Image) == image && repositoryOf(deployed[spec.Name]) == own {
			d.stack.addRisk(project.Risk{
				Name:  repository,
				Cause: fmt.Sprintf("service %s would leave this stack's build %s for %s, which this cluster has from another build", spec.Name, own, image),
				Fix:   "Let this deploy build its images",
			})
		}
	}
}
