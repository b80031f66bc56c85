package access

import (
	"path"
	"slices"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/project"
)

// onlyAsFiles lets a user without a grant for a path deploy the project's files there: they touch no path of a node. The leader refuses such
// a mount unless it puts the files in its place.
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
			check.bind(m)
			if len(check.refusals) > 0 {
				c.Mounts[i].Type = project.MountFiles
			}
		}
	}
}
