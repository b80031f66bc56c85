package volumeservice

import (
	"path"
	"slices"
	"strings"

	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/agent/volumes/binds"
	"skein/manager/api/volume"
)

// Which data can be unwritten: a slot's anonymous volume that this node creates, and a new folder that gets files of the project.
// For the managers a write is final, so both are expected before any report or claim can see them.

// expectVolume is called before a container's volume is created.
func (vs *Service) expectVolume(r record.Container, v volumes.Volume) {
	isOfSlot := r.Task != "" && v.Labels[volume.LabelUnnamed] != ""
	if isOfSlot && !vs.cfg.Store.Has(v.Name) {
		vs.unwritten.Expect(vs.cfg.Store.Path(v.Name))
	}
}

// ExpectSeeds implements tasks.Writes.
func (vs *Service) ExpectSeeds(folder string) {
	if slices.Contains(vs.cfg.Binds.Paths(), folder) {
		// Tasks have had this path, and may have emptied it. Only a folder that is made anew starts over.
		b, err := vs.cfg.Binds.Look(folder)
		if err != nil || b.State != binds.Absent || b.Unmounted {
			return
		}
	}
	vs.unwritten.Expect(folder)
}

// CopySeeds implements tasks.Writes.
func (vs *Service) CopySeeds(folder string, files map[string][]byte, fill func() error) error {
	return vs.unwritten.CopySeeds(folder, files, fill)
}

// MarkWritten implements tasks.Writes.
func (vs *Service) MarkWritten(folder string) { vs.unwritten.MarkWritten(folder) }

// Close stops watching for writes.
func (vs *Service) Close() { vs.unwritten.Close() }

// dataDirs returns the directories of a container's volumes and binds, by their paths in the container.
func (vs *Service) dataDirs(r record.Container) map[string]string {
	dirs := map[string]string{}
	for _, v := range r.Volumes {
		dirs[path.Clean(v.Target)] = vs.cfg.Store.Path(v.Name)
	}
	for _, m := range r.HostConfig.Mounts {
		if source := volume.DataBind(m); source != "" {
			dirs[path.Clean(m.Target)] = source
		}
	}
	return dirs
}

// allowMountPoints keeps what the runtime makes at a container's start from counting as a write.
func (vs *Service) allowMountPoints(r record.Container) {
	for target, dir := range vs.dataDirs(r) {
		vs.unwritten.AllowMountPoints(dir, pathsMadeBelow(r, target))
	}
}

// pathsMadeBelow returns what the runtime makes in a folder of a container, by the names in that folder.
func pathsMadeBelow(r record.Container, folder string) (names []string) {
	for _, made := range pathsMadeAtStart(r) {
		if name, isBelow := strings.CutPrefix(path.Clean(made), path.Clean(folder)+"/"); isBelow {
			names = append(names, name)
		}
	}
	return names
}

func pathsMadeAtStart(r record.Container) []string {
	return append(mountTargets(r), r.Config.WorkingDir)
}

// recheckAfterEnd looks for writes of an ended container that caused no event.
func (vs *Service) recheckAfterEnd(r record.Container) {
	if r.State.Active() {
		return
	}
	for _, dir := range vs.dataDirs(r) {
		vs.unwritten.Recheck(dir)
	}
}
