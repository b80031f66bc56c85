package api

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/runtime/reason"
)

// ImagesOf lists the images that the tasks of a spec need: the one that they run, then those that they mount.
func ImagesOf(spec *swarm.ServiceSpec) []string {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	images := []string{spec.TaskTemplate.ContainerSpec.Image}
	for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
		if m.Type == mount.TypeImage {
			images = append(images, m.Source)
		}
	}
	return images
}

// CheckedImages is the value of CheckedImage in a request, for any number of images that were verified at their registries.
func CheckedImages(images []string) string { return strings.Join(images, " ") }

// IsChecked reports whether an image is among CheckedImages.
func IsChecked(checked, image string) bool { return slices.Contains(strings.Fields(checked), image) }

// RefusedImage finds the image of a spec that the policy has refused, unless that is verified already. It returns a spec that runs it, or nil,
// and the service's credential if that is for the image's registry.
func RefusedImage(refusal error, spec *swarm.ServiceSpec, auth string, verified []string) (specJSON []byte, itsAuth string) {
	images, why := ImagesOf(spec), ReasonOf(refusal)
	for _, image := range images {
		if slices.Contains(verified, image) || why != reason.ImageRefused.About(image) {
			continue
		}
		if RegistryOf(image) != RegistryOf(images[0]) {
			auth = ""
		}
		one := swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: image}}}
		specJSON, _ = json.Marshal(one) // plain types
		return specJSON, auth
	}
	return nil, ""
}

// RegistryOf is the host that an image's name names, empty for what is no name.
func RegistryOf(image string) string {
	n, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return ""
	}
	return reference.Domain(n)
}
