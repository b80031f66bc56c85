package stack

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/runtime/packed"
)

// This file reads from the deployed services what earlier deploys have made of a bind.

// deployedMount is where a deployed service has a path of the project that is stored on its node.
type deployedMount struct {
	service    swarm.Service
	target     string
	isWritable bool
}

// deployedMounts also finds the mounts that were deployed from another checkout, and the volume that a preview has in their place.
func (s *Stack) deployedMounts(source string) (found []deployedMount) {
	inProject := s.projectPath(source)
	ending := strings.TrimSuffix(path.Clean("/"+inProject), "/") // The project itself may have any name.
	previewVolume := s.Name + "_" + preview.Name(inProject)

	for name, service := range sorted(s.before) {
		for _, m := range orZero(service.Spec.TaskTemplate.ContainerSpec).Mounts {
			target := path.Clean(m.Target)
			samePlace := slices.ContainsFunc(s.bound[source].uses, func(use bindUse) bool {
				return s.Name+"_"+use.service == name && use.target == target
			})
			otherCheckout := m.Type == mount.TypeBind && strings.HasSuffix(m.Source, ending)
			standsForSource := samePlace && (otherCheckout || m.Source == previewVolume)

			if path.Clean(m.Source) == nodePath(source) || standsForSource {
				found = append(found, deployedMount{service: service, target: target, isWritable: !m.ReadOnly})
			}
		}
	}
	return found
}

// staysOnNodes reports whether a bind is deployed as a path of the nodes, and the leader will not judge it like a new read-only one.
func (s *Stack) staysOnNodes(source string) bool {
	mounts := s.deployedMounts(source)
	if len(mounts) == 0 {
		return false
	}

	wasWritable := slices.ContainsFunc(mounts, func(m deployedMount) bool { return m.isWritable })
	wasUnfilled := slices.Contains(s.unfilledBinds, path.Clean(s.projectPath(source)))
	isLateReadOnly := len(s.bound[source].writable) == 0 && (wasWritable || wasUnfilled)
	return !isLateReadOnly
}

// seeds returns the names of the files that the node copies into the mount.
func (m deployedMount) seeds() (names []string) {
	for _, ref := range m.service.Spec.TaskTemplate.ContainerSpec.Secrets {
		folder, name, isSeed := project.ParseSeedTarget(orZero(ref.File).Name)
		if isSeed && folder == m.target {
			names = append(names, name)
		}
	}
	return names
}

// hasSeeds reports whether the last deploy has uploaded the tracked files of a writable folder.
func (s *Stack) hasSeeds(source string) bool {
	return slices.ContainsFunc(s.deployedMounts(source), func(m deployedMount) bool { return len(m.seeds()) > 0 })
}

// deployedFiles returns the names below a bound folder of the files that deployed services have as secrets or as seeds.
func (s *Stack) deployedFiles(source string) (uploaded []string) {
	for _, m := range s.deployedMounts(source) {
		uploaded = append(uploaded, m.seeds()...)
	}
	for _, use := range s.bound[source].uses {
		service := s.before[s.Name+"_"+use.service]
		for _, ref := range orZero(service.Spec.TaskTemplate.ContainerSpec).Secrets {
			name, isBelow := strings.CutPrefix(orZero(ref.File).Name, use.target+"/")
			if isBelow {
				uploaded = append(uploaded, name)
			}
		}
	}
	return uploaded
}

// hasUploadedFolder reports whether a deployed service has read-only files in the place of a bound folder, as secrets or as an image.
func (s *Stack) hasUploadedFolder(source string) bool {
	for _, use := range s.bound[source].uses {
		deployed := s.before[s.Name+"_"+use.service]
		for _, m := range orZero(deployed.Spec.TaskTemplate.ContainerSpec).Mounts {
			holdsSecrets := m.Type == mount.TypeTmpfs && orZero(m.TmpfsOptions).Mode == project.FolderMode
			if path.Clean(m.Target) == use.target && (holdsSecrets || packed.PathOf(m) != "") {
				return true
			}
		}
	}
	return false
}

// deployedImages returns the images that deployed services have in the place of a large bind, each once.
func (s *Stack) deployedImages(source string) (images []string) {
	for _, use := range s.bound[source].uses {
		deployed := s.before[s.Name+"_"+use.service]
		for _, m := range orZero(deployed.Spec.TaskTemplate.ContainerSpec).Mounts {
			if path.Clean(m.Target) == use.target && packed.PathOf(m) != "" && !slices.Contains(images, m.Source) {
				images = append(images, m.Source)
			}
		}
	}
	return images
}

// hasPackedPaths reports whether a service mounts files of the project as an image.
func hasPackedPaths(services map[string]swarm.Service) bool {
	for _, service := range services {
		if slices.ContainsFunc(orZero(service.Spec.TaskTemplate.ContainerSpec).Mounts, func(m mount.Mount) bool { return packed.PathOf(m) != "" }) {
			return true
		}
	}
	return false
}
