package deploy

import (
	"path"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// unsavedDatabases warns of each database that gets a new anonymous volume from files without any backup setting. The managers name
// such a volume only once it holds data. The warning speaks of the file, because a stack may keep the settings of an earlier one.
func unsavedDatabases(p project.Project, planned []volume.Planned) (notices []project.PlanNotice) {
	if len(p.Backup) > 0 {
		return nil
	}

	for _, s := range p.Services {
		container := s.Spec.TaskTemplate.ContainerSpec
		if container == nil || len(backup.SettingsByVolume(s.Spec.Labels)) > 0 {
			continue
		}

		if getsAnonymousDataVolume(s.Spec, planned) {
			text := s.Spec.Name + " keeps its data in an anonymous volume on one node, and the file sets no backup: " +
				`add "x-skein: {backup: {to: TARGET}}"`
			notices = append(notices, project.PlanNotice{Severity: project.Warns, Text: text, AboutData: true})
		}
	}
	return notices
}

// getsAnonymousDataVolume reports whether the innermost volume around a database's directory is a new anonymous one.
func getsAnonymousDataVolume(spec swarm.ServiceSpec, planned []volume.Planned) bool {
	container := spec.TaskTemplate.ContainerSpec
	_, directory := volume.DatabaseDirectory(container)
	if volume.IsCache(container, directory) {
		return false
	}

	for ; directory != "" && directory != "/"; directory = path.Dir(directory) {
		name := volume.UnnamedName(spec.Name, 1, directory)
		if i := slices.IndexFunc(planned, func(v volume.Planned) bool { return v.Name == name }); i >= 0 {
			return planned[i].Effect == volume.CreatedEmpty && !planned[i].NoBackup // which has its own warning
		}
		if slices.ContainsFunc(container.Mounts, func(m mount.Mount) bool { return path.Clean(m.Target) == directory }) {
			return false
		}
	}
	return false
}
