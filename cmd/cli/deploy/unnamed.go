package deploy

import (
	"maps"
	"net/http"
	"path"
	"slices"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// plan asks the managers for the plan of a project. They know the volumes that an image declares only once a task has run, so it adds those
// of the images that the daemon has.
func (r *run) plan(stack string, p project.Project) (plan project.Plan, _ error) {
	docker, err := r.Docker(r.cmd)
	if err != nil {
		return plan, err
	}
	if err := r.read(http.MethodPost, r.shown(stackPath(stack, "plan")), p, &plan); err != nil {
		return plan, err
	}
	for _, s := range p.Services {
		spec, c := s.Spec, s.Spec.TaskTemplate.ContainerSpec
		changes := slices.ContainsFunc(plan.Changes, func(ch project.Change) bool { return ch.Kind == "service" && ch.Name == spec.Name })
		job := spec.Mode.ReplicatedJob != nil || spec.Mode.GlobalJob != nil || spec.Labels[project.LabelHook] != ""
		if !changes || job || c == nil || !project.ReadAsCompose(spec.Labels) {
			continue
		}
		img, err := docker.Client().ImageInspect(r.cmd.Context(), c.Image)
		if err != nil || img.Config == nil {
			continue
		}
		slot := uint64(1)
		if spec.Mode.Global != nil {
			slot = 0
		}
		for _, target := range slices.Sorted(maps.Keys(img.Config.Volumes)) {
			name := volume.UnnamedName(spec.Name, slot, target)
			mounted := slices.ContainsFunc(c.Mounts, func(m mount.Mount) bool { return path.Clean(m.Target) == path.Clean(target) })
			if !mounted && !slices.ContainsFunc(plan.Volumes, func(v volume.Planned) bool { return v.Name == name }) {
				plan.Volumes = append(plan.Volumes, volume.Planned{Name: name, Kind: volume.Unnamed, Effect: volume.CreatedEmpty, Note: volume.NoteUnnamed})
			}
		}
	}
	return plan, nil
}
