package project

import (
	"path"

	"github.com/moby/moby/api/types/mount"
)

// Unsettled asks the leader which paths of the nodes the relative binds of a project stand for.
type Unsettled struct {
	Services []Service
	Binds    []Bind
	// Ungranted has the sources that the user may not bind.
	Ungranted []string `json:",omitempty"`
}

// SettledPaths maps the sources of binds in a client's checkout to their paths on the nodes. It has only those that differ.
type SettledPaths map[string]string

// ApplyTo gives the binds of a project, and the mounts of its services, their paths on the nodes.
func (settled SettledPaths) ApplyTo(p *Project) {
	for i, b := range p.Binds {
		if onNodes, differs := settled[b.Source]; differs {
			p.Binds[i].Source = onNodes
		}
	}

	for _, s := range p.Services {
		c := s.Spec.TaskTemplate.ContainerSpec
		if c == nil {
			continue
		}
		for i, m := range c.Mounts {
			if onNodes, differs := settled[path.Clean(m.Source)]; differs && m.Type == mount.TypeBind {
				c.Mounts[i].Source = onNodes
			}
		}
	}
}
