package stack

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// OrderAdvice has a note for each service of a plan that is stop-first only because uploaded binds lack :ro.
// Skein does not change that order by itself, since the app may rely on never running twice.
func (d *Deployment) OrderAdvice(plan project.Plan) (notices []project.PlanNotice) {
	for key, spec := range sorted(d.stack.Services) {
		uploaded := plan.CouldStartFirst[spec.Name]
		if len(uploaded) == 0 || !slices.Contains(d.stack.routed, key) {
			continue
		}
		if !defaultsToStartFirst(d.stack.withReadOnly(*spec, uploaded)) || getsAnonymousVolume(plan, spec.Name) {
			continue
		}

		text := fmt.Sprintf("%s is updated stop-first, because it binds %s without :ro. "+
			"Uploaded files are read-only anyway: add :ro for zero-downtime deploys, if two tasks may run side by side",
			spec.Name, strings.Join(uploaded, ", "))
		notices = append(notices, project.PlanNotice{Severity: project.Informs, Text: text})
	}
	return notices
}

// withReadOnly returns a copy of a spec that has :ro on its binds of some paths of the project.
func (s *Stack) withReadOnly(spec swarm.ServiceSpec, paths []string) *swarm.ServiceSpec {
	container := *spec.TaskTemplate.ContainerSpec
	container.Mounts = slices.Clone(container.Mounts)
	spec.TaskTemplate.ContainerSpec = &container

	for i, m := range container.Mounts {
		isNamed := func(b project.Bind) bool { return b.Source == path.Clean(m.Source) && slices.Contains(paths, b.Path) }
		if slices.ContainsFunc(s.binds, isNamed) {
			container.Mounts[i].ReadOnly = true
		}
	}
	return &spec
}

// getsAnonymousVolume reports whether a plan creates one for a service. A write to it makes the service stop-first, and only a later
// plan can know of that.
func getsAnonymousVolume(plan project.Plan, service string) bool {
	return slices.ContainsFunc(plan.Volumes, func(v volume.Planned) bool {
		return v.Kind == volume.Unnamed && v.Effect == volume.CreatedEmpty && strings.HasPrefix(v.Name, service+".")
	})
}
