package plan

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/store"
)

// shellImages start a shell, which ends at once without input.
var shellImages = []string{"busybox", "alpine", "debian", "ubuntu"}

// isDataOnly reports whether a service is a data-only container: one that docker compose starts once, just to have its mounts made.
func isDataOnly(spec *swarm.ServiceSpec) bool {
	c := spec.TaskTemplate.ContainerSpec
	image, _, _ := strings.Cut(strings.ReplaceAll(c.Image, "@", ":"), ":")
	hasWork := len(c.Command)+len(c.Args) > 0 || c.TTY || c.OpenStdin
	return project.ReadAsCompose(spec.Labels) && len(c.Mounts) > 0 && !hasWork && slices.Contains(shellImages, image)
}

// letDataOnlyEnd keeps such a service from being restarted for ever, which would fail its deploy. One that is stored with restarts stays as
// it is, so that its unchanged file changes nothing.
func letDataOnlyEnd(spec *swarm.ServiceSpec, have *store.Service) {
	if spec.TaskTemplate.RestartPolicy != nil || !isDataOnly(spec) {
		return
	}
	if have != nil {
		stored := have.Spec.TaskTemplate.RestartPolicy
		if stored == nil || stored.Condition != swarm.RestartPolicyConditionNone {
			return
		}
	}
	spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionNone}
}
