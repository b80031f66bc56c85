// This file puts images in the place of the binds whose files are too large for secrets.

package plan

import (
	"fmt"
	"path"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/packed"
)

// mountPacked replaces the binds of a path where they are, since another order of the mounts would replace the tasks.
func (p *planner) mountPacked(b project.Bind) error {
	if err := b.Packed.Check(); err != nil {
		return errkind.Invalid("bind %.200q: %v", b.Path, err)
	}

	image := packed.ImageOf(p.Stack, b.Packed.Layer)
	for _, s := range p.Services {
		mounts := mountsIn(&s.Spec)
		for i, m := range mounts {
			if !ledger.SourceIs(b.Source)(m) {
				continue
			}
			mounts[i] = image.Mount(b.Path, path.Clean(m.Target))
		}
	}
	return nil
}

func mountsIn(spec *swarm.ServiceSpec) []mount.Mount {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	return spec.TaskTemplate.ContainerSpec.Mounts
}

// packedPaths returns the images that specs mount, by the path of the project that they hold.
func packedPaths(specs ...*swarm.ServiceSpec) map[string]string {
	images := map[string]string{}
	for _, spec := range specs {
		for _, m := range mountsIn(spec) {
			inProject := packed.PathOf(m)
			if inProject != "" && !strings.Contains(images[inProject], m.Source) {
				images[inProject] += m.Source
			}
		}
	}
	return images
}

// packedPathsOf covers all services of the revision.
func packedPathsOf(r ledger.Revision) map[string]string {
	var specs []*swarm.ServiceSpec
	for _, name := range ledger.SortedKeys(r.Services) {
		specs = append(specs, r.Services[name].Spec)
	}
	return packedPaths(specs...)
}

// purgedPackedPath returns a path whose image a rollback needs and "stack rm -v" has given up, or "". That a node still has the image
// does not count, since it may go at any moment. A later deploy of the same files does.
func (r *Request) purgedPackedPath(tx store.ReadTx) string {
	st := ledger.Stacks.Get(tx, r.Stack).Value
	if r.ReturnsTo.Revision > st.PurgedAt {
		return ""
	}

	kept := map[string]bool{}
	for _, n := range st.Revisions {
		if n <= st.PurgedAt {
			continue
		}
		for _, svc := range ledger.Revisions.Get(tx, project.ID(r.Stack, n)).Value.Services {
			for _, m := range mountsIn(svc.Spec) {
				kept[m.Source] = true
			}
		}
	}

	for _, s := range r.Services {
		for _, m := range mountsIn(&s.Spec) {
			if inProject := packed.PathOf(m); inProject != "" && !kept[m.Source] {
				return inProject
			}
		}
	}
	return ""
}

// shownPath is the path under which a plan lists a file. That is its whole bind if it is an image before or after the change, since
// nobody compares the files of an image.
func (f File) shownPath(packedBinds map[string]string) string {
	if packedBinds[f.Bind] != "" {
		return f.Bind
	}
	return f.Path
}

// showPackedAsBinds changes a copy of a spec, so that its differences name the project's paths and no image.
func showPackedAsBinds(spec *swarm.ServiceSpec) {
	mounts := mountsIn(spec)
	for i, m := range mounts {
		if inProject := packed.PathOf(m); inProject != "" {
			_, content, _ := strings.Cut(m.Source, "@sha256:")
			mounts[i] = mount.Mount{Type: project.MountFiles, Source: fmt.Sprintf("%s (%.12s)", inProject, content), Target: m.Target, ReadOnly: true}
		}
	}
}
