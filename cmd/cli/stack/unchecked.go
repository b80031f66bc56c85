// This file handles images whose tags cannot be looked up in their registries.

package stack

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/cli/stackfile"
	"skein/manager/api"
	"skein/manager/api/imagecheck"
	"skein/manager/api/printable"
)

// imageLookup is the daemon's response about an image.
type imageLookup struct {
	found client.DistributionInspectResult
	err   error
}

// outage returns the registry's error if the lookup has found it unavailable.
func (l imageLookup) outage() error {
	if l.err != nil && imagecheck.CauseOf(l.err) == imagecheck.Unavailable {
		return l.err
	}
	if annotations := l.found.Descriptor.Annotations; imagecheck.Cause(annotations[imagecheck.AnnotationCause]) == imagecheck.Unavailable {
		return errors.New(annotations[imagecheck.AnnotationError])
	}
	return nil
}

// DistributionInspect looks each name up once in a deploy, so services with one tag get one digest. It uses Options.LookUpImage, if that is set.
func (d *Deployment) DistributionInspect(ctx context.Context, image string, o client.DistributionInspectOptions) (client.DistributionInspectResult, error) {
	lookup, isKnown := d.lookedUp[image]
	if isKnown {
		return lookup.found, lookup.err
	}

	// Ports and volumes take a lookup by digest, which must not wait for the same outage again.
	tag, _, _ := strings.Cut(image, "@")
	if err := d.lookedUp[tag].outage(); err != nil {
		return client.DistributionInspectResult{}, err
	}

	if d.LookUpImage != nil {
		lookup.found, lookup.err = d.LookUpImage(image, o.EncodedRegistryAuth)
	} else {
		lookup.found, lookup.err = d.APIClient.DistributionInspect(ctx, image, o)
	}

	if d.lookedUp == nil {
		d.lookedUp = map[string]imageLookup{}
	}
	d.lookedUp[image] = lookup
	return lookup.found, lookup.err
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

// recordUnchecked adds an image to UncheckedImages. It returns an error if the deploy is refused for it.
func (d *Deployment) recordUnchecked(u imagecheck.Unchecked, have swarm.ServiceSpec, hasSubstitute bool) error {
	if strings.Contains(u.Image, "@") {
		return nil // A digest cannot move.
	}
	d.unchecked = append(d.unchecked, u)

	// An outage ends by itself, but with an expired credential no later deploy would get its release either.
	keepsDockersBehaviour := !d.ComposeFirst && !d.Strict // "stack deploy" only warns.
	if keepsDockersBehaviour || u.Cause != imagecheck.CredentialRefused {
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
		"Nothing was changed", u.Image, u.Service, printable.Line(u.Error))
}

// uncheckedOutcome is what services must have in common to share one uncheckedNote.
type uncheckedOutcome struct {
	image  string
	isKept bool
}

// uncheckedNote is the warning at the image's line of the files. hasSubstitute says that the service gets a digest all the same.
func (s *Stack) uncheckedNote(key string, u imagecheck.Unchecked, hasSubstitute bool) stackfile.Note {
	result := "each node will look for it"
	if u.Kept && isHook(*s.Services[key]) {
		result = "the hook gets the image that the stack has"
	} else if u.Kept {
		result = "the service keeps the image that it has"
	} else if hasSubstitute {
		result = "the service gets the cluster's copy"
	}
	text := fmt.Sprintf("%s was not checked in its registry, so %s: %s", u.Image, result, printable.Line(u.Error))
	return stackfile.At(s.files, text, "services", key, "image")
}
