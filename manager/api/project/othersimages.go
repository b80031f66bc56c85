package project

import (
	"strings"

	"github.com/distribution/reference"
)

// OthersImages tells a client which names of images a stack must leave to other stacks.
type OthersImages struct {
	// Repositories are run by another stack that builds them, or that belongs to the same Compose project.
	Repositories []string `json:",omitempty"`
	// Partial is set for users who are no admins. They learn only of the repositories that the stack itself runs.
	Partial bool `json:",omitempty"`
}

// Repository returns the short name of an image without its tag and digest, or the text itself if it is no valid name.
func Repository(image string) string {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return image
	}
	return reference.FamiliarName(named)
}

// DefaultImage returns what docker compose calls the image of a service that has the key build, but not the key image.
func DefaultImage(stack, service string) string { return strings.ToLower(stack + "-" + service) }
