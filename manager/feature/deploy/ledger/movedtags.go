package ledger

import (
	"strings"

	"github.com/moby/moby/api/types/swarm"
)

// LabelImage holds a service's image as its files spell it.
const LabelImage = "com.docker.stack.image"

// HasMovedTag reports whether a service gets another image although its files name the same one.
func HasMovedTag(before, after *swarm.ServiceSpec) bool {
	was, now := before.TaskTemplate.ContainerSpec, after.TaskTemplate.ContainerSpec
	if was == nil || now == nil {
		return false
	}

	oldTag, oldDigest, _ := strings.Cut(was.Image, "@")
	newTag, newDigest, _ := strings.Cut(now.Image, "@")
	digestChanges := oldDigest != "" && newDigest != "" && oldDigest != newDigest
	filesNameDigest := strings.Contains(after.Labels[LabelImage], "@")
	return oldTag == newTag && digestChanges && !filesNameDigest
}
