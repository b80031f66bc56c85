// This file makes a preview of the files of a stack. The managers check the result, and refuse what could not be made the preview's own.

package stack

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/stackfile"
	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/load"
	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/api/volume"
)

// previewProfile is enabled in previews, for services such as one that masks data.
const previewProfile = "preview"

// previewer changes a project before it is converted, and the stack afterwards.
type previewer struct {
	preview.Preview
	builds bool
	hosts  map[string]string // the preview's, by the names that they have in production
}

// VolumeNames returns what the volumes of the files are called in a stack, by their keys.
func (s *Source) VolumeNames(ctx context.Context, stack string) (map[string]string, error) {
	p, _, err := s.loadProject(ctx, stack)
	if err != nil {
		return nil, stackfile.Locate(s.located, err)
	}
	names := map[string]string{}
	for key, v := range p.Volumes {
		names[key] = v.Name
	}
	return names, nil
}

// rename gives the preview objects of its own, whatever the files call them.
func (v *previewer) rename(p *types.Project) {
	for key, n := range p.Networks {
		if v.Allows(preview.Network, n.Name) {
			p.Networks[key] = types.NetworkConfig{Name: n.Name, External: true}
		} else {
			n.Name, n.External, n.Ipam = v.Stack+"_"+key, false, types.IPAMConfig{}
			p.Networks[key] = n
		}
	}
	for key, vol := range p.Volumes {
		if delete(vol.Extensions, extension); v.Allows(preview.Volume, vol.Name) {
			continue
		}
		own := types.VolumeConfig{Name: v.Stack + "_" + key, Labels: vol.Labels}
		if strings.Contains(vol.Name, "{{") { // each replica has its own
			own.Name = v.Stack + "_" + vol.Name
		}
		if size := vol.DriverOpts[api.VolumeSize]; size != "" && cmp.Or(vol.Driver, "local") == "local" {
			own.DriverOpts = types.Options{api.VolumeSize: size}
		}
		p.Volumes[key] = own
	}
	for key, d := range p.Secrets {
		p.Secrets[key] = types.SecretConfig(v.renamed(key, types.FileObjectConfig(d)))
	}
	for key, d := range p.Configs {
		p.Configs[key] = types.ConfigObjConfig(v.renamed(key, types.FileObjectConfig(d)))
	}
}

func (v *previewer) renamed(key string, d types.FileObjectConfig) types.FileObjectConfig {
	if !d.External {
		d.Name = v.Stack + "_" + key
	}
	return d
}

// confine takes out of a stack what a preview does not have.
func (v *previewer) confine(s *Stack) {
	for key, spec := range s.Services {
		if cronjob.Is(spec) {
			s.leaveOut(key)
			continue
		}
		maps.DeleteFunc(spec.Labels, func(label, _ string) bool { // these wait for traffic, or fight its sleep
			within := func(group string) bool { return strings.HasPrefix(label+".", group+".") }
			return slices.ContainsFunc([]string{load.LabelAutoscale, rollout.LabelCanary, rollout.LabelBlueGreen}, within)
		})
		if spec.Mode.Global != nil { // which could not sleep
			spec.Mode = swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(1))}}
		}
		for i, a := range spec.TaskTemplate.Networks {
			if !v.Owns(a.Target) {
				spec.TaskTemplate.Networks[i].Aliases = nil
			}
		}
	}
	v.moveAddresses(s)
	for _, spec := range s.Services {
		maps.DeleteFunc(spec.Labels, func(label, _ string) bool { return preview.Lacks(label) })
	}
	s.notify = nil
}

// leaveOut drops a service. Its build stays, since others may run its image.
func (s *Stack) leaveOut(key string) {
	s.warn("a preview runs no schedule, so the service is left out", "services", key)
	delete(s.Services, key)
	delete(s.dependsOn, key)
	for _, conditions := range s.dependsOn {
		delete(conditions, key)
	}
	for _, b := range s.bound {
		b.services = slices.DeleteFunc(b.services, func(other string) bool { return other == key })
		b.uses = slices.DeleteFunc(b.uses, func(use bindUse) bool { return use.service == key })
	}
}

// replaceBinds has all files travel that can, and puts an empty volume in the place of each path with data.
func (v *previewer) replaceBinds(s *Stack) {
	seeded := slices.DeleteFunc(slices.Clone(s.binds), func(b project.Bind) bool { return b.Outcome() != project.BindSeeded })
	s.binds = slices.DeleteFunc(s.binds, func(b project.Bind) bool { return !b.HasFiles() })
	for i := range s.binds {
		s.binds[i].ForceUpload()
	}
	v.moveHostsInProjectFiles(s)
	data := map[string]bool{}
	for _, spec := range s.Services {
		for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
			source := volume.DataBind(m)
			travels := slices.ContainsFunc(s.binds, func(b project.Bind) bool { return b.Source == source })
			data[source] = source != "" && !travels && !v.Allows(preview.Path, source)
		}
	}
	for key, spec := range s.Services {
		mounts := spec.TaskTemplate.ContainerSpec.Mounts
		for i, m := range mounts {
			source := path.Clean(m.Source)
			if m.Type != mount.TypeBind || !data[source] {
				continue
			}
			for local, b := range s.bound { // the next job of CI may have the project in another directory
				if b.relative && nodePath(local) == source {
					source = s.projectPath(local)
				}
			}
			mounts[i] = mount.Mount{Type: mount.TypeVolume, Source: v.Stack + "_" + preview.Name(source), Target: m.Target, ReadOnly: m.ReadOnly,
				VolumeOptions: &mount.VolumeOptions{Labels: s.labels(nil)}}
			s.warn("the preview has the volume "+mounts[i].Source+" in place of "+source, "services", key, "volumes")
		}
	}
	for _, b := range seeded {
		if data[b.Source] { // The project's files go into the volume.
			b.Source = v.Stack + "_" + preview.Name(b.Path)
			s.binds = append(s.binds, b)
		}
	}
}
