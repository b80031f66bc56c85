package deploy

import (
	"path"
	"slices"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// plan asks the managers for the plan of a project. They know the volumes that an image declares only once a task has run, so it adds those
// of the services that change, and the notices that only the files show.
func (r *run) plan(stack string, p project.Project) (project.Plan, error) {
	plan, err := r.planOfManagers(stack, p)
	if err != nil {
		return plan, err
	}

	for _, s := range p.Services {
		spec, c := s.Spec, s.Spec.TaskTemplate.ContainerSpec
		changes := slices.ContainsFunc(plan.Changes, func(ch project.Change) bool { return ch.Kind == "service" && ch.Name == spec.Name })
		job := spec.Mode.ReplicatedJob != nil || spec.Mode.GlobalJob != nil || spec.Labels[project.LabelHook] != ""
		if job {
			r.jobs = append(r.jobs, spec.Name)
		}
		if !changes || job || c == nil || !project.ReadAsCompose(spec.Labels) {
			continue
		}
		slot := uint64(1)
		if spec.Mode.Global != nil {
			slot = 0
		}
		for _, target := range r.deployment.DeclaredVolumes(r.cmd.Context(), c.Image, s.RegistryAuth) {
			name := volume.UnnamedName(spec.Name, slot, target)
			mounted := slices.ContainsFunc(c.Mounts, func(m mount.Mount) bool { return path.Clean(m.Target) == path.Clean(target) })
			if !mounted && !volume.IsCache(c, target) {
				withdrawScratchAdvice(plan.Volumes, c.Mounts)
			}
			if !mounted && !slices.ContainsFunc(plan.Volumes, func(v volume.Planned) bool { return v.Name == name }) {
				holds := slices.Contains(plan.WaitForAnonymous, spec.Name) && !volume.IsCache(c, target)
				plan.Volumes = append(plan.Volumes, volume.Planned{Name: name, Kind: volume.Unnamed, Effect: volume.CreatedEmpty, Note: volume.NoteOnAnonymous(c.Image, holds)})
			}
		}
	}

	if r.deployment.Preview == nil { // The data of a preview is meant to be thrown away.
		r.unsaved = unsavedDatabases(p, plan.Volumes)
	}

	plan.Commits.IsOlder = r.deployment.DeploysOlderCommit(r.cmd.Context(), plan.Commits)
	for _, notice := range slices.Concat(r.noticesOfFiles, olderCommitNotices(plan.Commits)) {
		plan.Notices = append(plan.Notices, notice)
		plan.Warnings = append(plan.Warnings, notice.Text)
	}
	plan.Notices = plan.RankedNotices()
	return plan, nil
}

// withdrawScratchAdvice is for a service whose image declares a volume for data, which the manager does not know before a task has run.
// The label that frees the service from its folders would let it start without that data too.
func withdrawScratchAdvice(planned []volume.Planned, mounts []mount.Mount) {
	for i, v := range planned {
		// The manager may have given a folder the path of an earlier checkout, so only the last element is compared.
		isMounted := slices.ContainsFunc(mounts, func(m mount.Mount) bool { return path.Base(m.Source) == path.Base(v.Name) })
		if isMounted && v.Note == volume.NoteOnScratchFolder {
			planned[i].Note = ""
		}
	}
}
