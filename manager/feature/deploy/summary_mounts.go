package deploy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/composekey"
	"skein/manager/api/jsondiff"
	"skein/manager/api/project"
	"skein/manager/api/redact"
)

// The fields of a change compare mounts by position, so one that is removed shifts all after it. The summary compares them by target.

const mountsPath = composekey.InContainer + "Mounts"

func isMountField(f project.Field) bool { return strings.HasPrefix(f.Path, mountsPath) }

// compareMounts returns a line for each mount that is added or removed, and the changed fields of the others.
func compareMounts(before, after []mount.Mount, hidden *redact.Values) (lines []string, changed []project.Field) {
	was, is := alignMounts(blankFoldersOfFiles(before), blankFoldersOfFiles(after))
	all := mountFields(was, is, hidden)

	for i := range is {
		prefix := fmt.Sprintf("%s[%d].", mountsPath, i)
		own := slices.DeleteFunc(slices.Clone(all), func(f project.Field) bool { return !strings.HasPrefix(f.Path, prefix) })

		switch {
		case len(own) == 0:
		case was[i] == mount.Mount{}:
			lines = append(lines, describeMount(own, prefix)+" added")
		case is[i] == mount.Mount{}:
			lines = append(lines, describeMount(own, prefix)+" removed")
		default:
			changed = append(changed, own...)
		}
	}
	return lines, changed
}

// blankFoldersOfFiles returns a copy with the zero value for each mount that replaceBind puts below the files of a folder.
func blankFoldersOfFiles(mounts []mount.Mount) []mount.Mount {
	mounts = slices.Clone(mounts)
	for i, m := range mounts {
		if m.Type == mount.TypeTmpfs && m.TmpfsOptions != nil && m.TmpfsOptions.Mode == project.FolderMode && m.TmpfsOptions.SizeBytes == 1 {
			mounts[i] = mount.Mount{}
		}
	}
	return mounts
}

// alignMounts returns two lists in which a mount has the same position, or the zero value where it is absent. Removed mounts come last.
func alignMounts(before, after []mount.Mount) (was, is []mount.Mount) {
	was = make([]mount.Mount, len(after))
	unmatched := slices.Clone(before)

	match := func(same func(a, b mount.Mount) bool) {
		for i, m := range after {
			found := slices.IndexFunc(unmatched, func(old mount.Mount) bool { return same(old, m) })
			if found >= 0 && was[i] == (mount.Mount{}) {
				was[i] = unmatched[found]
				unmatched = slices.Delete(unmatched, found, found+1)
			}
		}
	}
	match(func(a, b mount.Mount) bool { return a.Target == b.Target })
	match(func(a, b mount.Mount) bool { return a.Type == b.Type && a.Source == b.Source }) // It has moved to another target.

	return slices.Concat(was, unmatched), slices.Concat(after, make([]mount.Mount, len(unmatched)))
}

// mountFields returns the fields that differ, with the paths that they have in a spec.
func mountFields(was, is []mount.Mount, hidden *redact.Values) (changed []project.Field) {
	asSpec := func(mounts []mount.Mount) []byte {
		return encode(swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Mounts: mounts}}})
	}
	diff := flat(asSpec(was), asSpec(is))

	hide := func(_, before, after string) (string, string) { return before, after }
	if hidden != nil {
		hide = hidden.InDiff(diff)
	}

	for _, c := range jsondiff.Changes(diff) {
		before, after := hide(c.Path, c.Old, c.New)
		changed = append(changed, project.Field{Path: c.Path, Old: before, New: after})
	}
	return changed
}

// describeMount writes a mount that only one side has in Compose's short syntax. It reads the fields, in which credentials are hidden.
func describeMount(own []project.Field, prefix string) string {
	values := map[string]string{}
	for _, f := range own {
		values[strings.TrimPrefix(f.Path, prefix)] = f.Old + f.New
	}

	text := values["Target"]
	if values["ReadOnly"] != "" {
		text += ":ro"
	}
	if values["Source"] == "" {
		return fmt.Sprintf("mount %s (%s)", text, values["Type"])
	}
	return "mount " + values["Source"] + ":" + text
}
