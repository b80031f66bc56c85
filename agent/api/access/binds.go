package access

import (
	"encoding/json"
	"path"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/project"
)

// settlePaths replaces the paths of the user's checkout with those that the nodes will bind, so that the grants are checked on these.
func (q *request) settlePaths(p *project.Project) error {
	hasRelative := slices.ContainsFunc(p.Binds, func(b project.Bind) bool { return b.Relative })
	if !hasRelative || p.Objects() > project.MaxObjects { // A project that is too large is refused later.
		return nil
	}

	question := project.Unsettled{Services: p.Services, Binds: p.Binds}
	for _, s := range p.Services {
		if c := s.Spec.TaskTemplate.ContainerSpec; c != nil {
			for _, m := range c.Mounts {
				if q.isUngrantedBind(m) {
					question.Ungranted = append(question.Ungranted, path.Clean(m.Source))
				}
			}
		}
	}
	body, err := json.Marshal(question)
	if err != nil {
		return err
	}

	reply, err := q.Features.Read(q.ctx, &api.FeatureRequest{Route: project.RouteSettle, Ref: q.route.Ref, Body: body})
	if errdefs.IsNotFound(err) {
		return nil // The leader is older. Like any leader, it refuses a deployer's project rather than change a path of it.
	}
	if err != nil {
		return err
	}

	var settled project.SettledPaths
	if err := json.Unmarshal(reply.Json, &settled); err != nil {
		return err
	}
	settled.ApplyTo(p)
	return nil
}

func (q *request) isUngrantedBind(m mount.Mount) bool {
	if m.Type != mount.TypeBind {
		return false
	}
	check := specCheck{request: q}
	check.checkBind(m)
	return len(check.refusals) > 0
}

// onlyAsFiles lets a user deploy a bind mount of uploaded project files without a grant for its path, because those files touch no path
// of a node. It changes the type of such a mount. The leader refuses that type unless it replaces the mount with the uploaded files.
func (q *request) onlyAsFiles(p *project.Project) {
	for _, s := range p.Services {
		c := s.Spec.TaskTemplate.ContainerSpec
		if c == nil {
			continue
		}
		for i, m := range c.Mounts {
			hasFiles := func(b project.Bind) bool { return b.Source == path.Clean(m.Source) && b.HasFiles() }
			if slices.ContainsFunc(p.Binds, hasFiles) && q.isUngrantedBind(m) {
				c.Mounts[i].Type = project.MountFiles
			}
		}
	}
}
