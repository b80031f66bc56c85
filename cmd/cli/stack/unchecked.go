// This file handles images whose tags cannot be looked up in their registries.

package stack

import (
	"context"
	"fmt"
	"strings"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/cli/stackfile"
	"skein/manager/api"
	"skein/manager/api/imagecheck"
	"skein/manager/api/printable"
)

// DistributionInspect looks an image up through Options.LookUpImage, if that is set.
func (d *Deployment) DistributionInspect(ctx context.Context, image string, o client.DistributionInspectOptions) (client.DistributionInspectResult, error) {
	if d.LookUpImage != nil {
		return d.LookUpImage(image, o.EncodedRegistryAuth)
	}
	return d.APIClient.DistributionInspect(ctx, image, o)
}

// UncheckedImages lists the tags that Project could not look up.
func (d *Deployment) UncheckedImages() []imagecheck.Unchecked { return d.unchecked }

// judgeLookup describes the lookup of a service's image that its registry has failed, and returns nil for any other. have is the service as
// it is deployed.
func judgeLookup(service, image string, have swarm.ServiceSpec, found client.DistributionInspectResult, err error) *imagecheck.Unchecked {
	if err != nil {
		unchecked := imagecheck.Failed(service, image, err)
		unchecked.Kept = runs(have, image)
		return &unchecked
	}

	annotations := found.Descriptor.Annotations
	cause := imagecheck.Cause(annotations[imagecheck.AnnotationCause])
	if cause == "" {
		return nil
	}

	// Only a copy that somebody has pulled since the deploy replaces the deployed image.
	isSame := strings.HasSuffix(orZero(have.TaskTemplate.ContainerSpec).Image, "@"+found.Descriptor.Digest.String())
	isNewer := annotations[imagecheck.AnnotationDeployed] == "" && !isSame
	return &imagecheck.Unchecked{
		Service: service, Image: image, Cause: cause, Error: annotations[imagecheck.AnnotationError], Kept: runs(have, image) && !isNewer,
	}
}

// pinLikeSibling gives a task the digest that another service of the stack has for its tag, and reports whether there is one. A hook needs
// that after a failed release: no rollback restores its image, and nodes know the running one only by its digest.
func pinLikeSibling(task *swarm.TaskSpec, image string, deployed map[string]swarm.Service) bool {
	for _, sibling := range sorted(deployed) {
		its := sibling.Spec.TaskTemplate
		if runs(sibling.Spec, image) && strings.Contains(its.ContainerSpec.Image, "@") {
			task.ContainerSpec.Image = its.ContainerSpec.Image
			task.Placement.Platforms = orZero(its.Placement).Platforms
			return true
		}
	}
	return false
}

// recordUnchecked adds an image to UncheckedImages. It returns an error if --strict refuses the deploy for it.
func (d *Deployment) recordUnchecked(u imagecheck.Unchecked, have swarm.ServiceSpec, hasSubstitute bool) error {
	if strings.Contains(u.Image, "@") {
		return nil // A digest cannot move.
	}
	d.unchecked = append(d.unchecked, u)

	// An outage ends by itself, but with an expired credential no later deploy would get its release either.
	if !d.Strict || u.Cause != imagecheck.CredentialRefused {
		return nil
	}

	running := orZero(have.TaskTemplate.ContainerSpec).Image
	cameFromRegistry := strings.Contains(running, "@") && api.RegistryOf(running) == api.RegistryOf(u.Image)
	getsOtherImage := hasSubstitute && !u.Kept
	if !cameFromRegistry || getsOtherImage {
		return nil
	}
	return fmt.Errorf("image %s of service %s cannot be checked for a new release: %s\n"+
		"Renew the login, or deploy your other changes with the deployed tag and --resolve-image changed.\n"+
		"--strict refuses this: nothing was changed", u.Image, u.Service, printable.Line(u.Error))
}

// uncheckedNote is the warning at the image's line of the files. hasSubstitute says that the service gets a digest all the same.
func (s *Stack) uncheckedNote(key string, u imagecheck.Unchecked, hasSubstitute bool) stackfile.Note {
	result := "each node will look for it"
	if u.Kept {
		result = "the service keeps the image that it has"
	} else if hasSubstitute {
		result = "the service gets the cluster's copy"
	}
	text := fmt.Sprintf("%s was not checked in its registry, so %s: %s", u.Image, result, printable.Line(u.Error))
	return stackfile.At(s.files, text, "services", key, "image")
}
