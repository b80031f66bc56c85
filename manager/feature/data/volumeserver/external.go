package volumeserver

import (
	"maps"
	"slices"

	"skein/manager/api/volume"
)

// markExternal marks the volumes with one of some names or templates, and their spares.
func markExternal(list []volume.Volume, external []string) {
	for i, v := range list {
		list[i].External = isAmong(v.Name, external)
	}
}

// markHeld names the other stacks that mount each volume of a stack.
func markHeld(list []volume.Volume, stack string, mountedByOthers map[string][]string) {
	for _, other := range slices.Sorted(maps.Keys(mountedByOthers)) {
		for i, v := range list {
			if v.Stack == stack && isAmong(v.Name, mountedByOthers[other]) {
				list[i].HeldBy = append(list[i].HeldBy, other)
			}
		}
	}
}

// isAmong reports whether a volume, or the one whose spare it is, has one of some names or templates.
func isAmong(name string, sources []string) bool {
	if slices.ContainsFunc(sources, func(source string) bool { return volume.MayExpandTo(source, name) }) {
		return true
	}
	original, _, isSpare := volume.ParseKeptName(name)
	return isSpare && isAmong(original, sources)
}
