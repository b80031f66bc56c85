package access

import (
	"path"
	"slices"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/project"
)

// onlyAsFiles lets a user deploy a bind mount of uploaded project files without a grant for its path, because those files touch no path
// of a node. It changes the type of such a mount. The leader refuses that type unless it replaces the mount with the uploaded files.
func (q *request) onlyAsFiles(p *project.Project) {
	for _, s := range p.Services {
		c := s.Spec.TaskTemplate.ContainerSpec
		if c == nil {
			continue
		}
		for i, m := range c.Mounts {
			hasFiles := func(b project.Bind) bool { return b.Source == path.Clean(m.Source) && len(b.Files) > 0 }
			if m.Type != mount.TypeBind || !slices.ContainsFunc(p.Binds, hasFiles) {
				continue
			}
			check := specCheck{request: q}
			check.checkBind(m)
			if len(check.refusals) > 0 {
				c.Mounts[i].Type = project.MountFiles
			}
		}
	}
}
