package access

import (
	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/stackvolume"
)

// byNameOnly reports whether a mount is allowed for its name alone, which does not say whose volume it is.
func (q *request) byNameOnly(m mount.Mount) bool {
	return m.Type == mount.TypeVolume && m.Source != "" && !q.user.Granted("volume", m.Source)
}

// confineVolumes labels each mount that is allowed only by its name. Volumes are local, so only the node can check that a volume of that
// name is really the stack's. A label that the user has set is removed first, because it could name another stack.
func (q *request) confineVolumes(mounts []mount.Mount, stack string) {
	for i := range mounts {
		m := &mounts[i]
		if m.VolumeOptions != nil {
			delete(m.VolumeOptions.Labels, stackvolume.Label)
		}
		if !q.byNameOnly(*m) {
			continue
		}
		if m.VolumeOptions == nil {
			m.VolumeOptions = &mount.VolumeOptions{}
		}
		if m.VolumeOptions.Labels == nil {
			m.VolumeOptions.Labels = map[string]string{}
		}
		m.VolumeOptions.Labels[stackvolume.Label] = stack
	}
}

// requireOwnVolumes has the container's node check its volumes: an admin's spec has no marks.
func (q *request) requireOwnVolumes() {
	cond := stackvolume.Condition{Stack: q.container.Stack}
	for _, m := range q.container.Spec.TaskTemplate.ContainerSpec.Mounts {
		if q.byNameOnly(m) {
			cond.Targets = append(cond.Targets, m.Target)
		}
	}
	if len(cond.Targets) > 0 {
		q.RequireOnNode(cond)
	}
}
