package tasks

import (
	"context"
	"path"
	"slices"

	"github.com/moby/moby/api/types/mount"

	"skein/agent/engine/tasks/seeds"
	"skein/manager/api/project"
	"skein/manager/api/volumepb"
)

// resolveConflicts replaces those withheld files of a mount that the leader knows from a kept revision, and returns the others.
func (t *controller) resolveConflicts(ctx context.Context, m mount.Mount, files map[string]seeds.File, withheld []string) ([]string, error) {
	folder := t.writableFolder(m)
	conflicts, err := seeds.Conflicts(folder, files, withheld)
	if err != nil {
		return nil, err
	}
	conflicts = slices.DeleteFunc(conflicts, func(c seeds.Conflict) bool { return t.isCovered(m, c.Name) })

	replaceable := t.reportConflicts(ctx, m, conflicts)
	if len(replaceable) == 0 {
		return withheld, nil
	}
	for _, c := range replaceable {
		file := files[c.Name]
		file.Replaces = c.Digest
		files[c.Name] = file
	}
	withheld, err = t.syncSeeds(folder, files)
	if err != nil {
		return nil, err
	}

	// A running task may have written to a file meanwhile, which the leader now takes for replaced.
	var changed []seeds.Conflict
	for _, name := range withheld {
		if files[name].Replaces != "" {
			changed = append(changed, seeds.Conflict{Name: name})
		}
	}
	t.reportConflicts(ctx, m, changed)
	return withheld, nil
}

// reportConflicts returns the files that may be replaced. If the leader is older or out of reach there are none, and the task starts.
func (t *controller) reportConflicts(ctx context.Context, m mount.Mount, conflicts []seeds.Conflict) (replaceable []seeds.Conflict) {
	if len(conflicts) == 0 {
		return nil
	}

	var files []*volumepb.SeedConflict
	for _, c := range conflicts {
		files = append(files, &volumepb.SeedConflict{Target: project.SeedTarget(m.Target, c.Name), Digest: c.Digest, InCheckout: c.InCheckout})
	}
	targets, err := t.Data.ResolveSeeds(ctx, t.a.TaskId, files)
	if err != nil {
		t.Logger.Warn("ask the leader which files are those of an earlier deploy", "service", t.a.ServiceName, "err", err)
		return nil
	}

	for i, c := range conflicts {
		if slices.Contains(targets, files[i].Target) {
			replaceable = append(replaceable, c)
		}
	}
	return replaceable
}

// isCovered reports whether the task sees another mount, a secret or a config in the place of a file of a mount.
func (t *controller) isCovered(m mount.Mount, name string) bool {
	var targets []string
	for _, other := range t.spec.ContainerSpec.Mounts {
		targets = append(targets, other.Target)
	}
	for _, f := range t.files() {
		targets = append(targets, f.Target)
	}

	return slices.ContainsFunc(targets, func(target string) bool {
		return project.Within(path.Join(m.Target, name), target) && !project.Within(m.Target, target)
	})
}
