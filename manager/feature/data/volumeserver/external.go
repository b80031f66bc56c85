package volumeserver

import (
	"slices"

	"skein/manager/api/volume"
)

// markExternal marks the volumes with one of some names or templates, and their spares.
func markExternal(list []volume.Volume, external []string) {
	for i, v := range list {
		list[i].External = isExternal(v.Name, external)
	}
}

func isExternal(name string, external []string) bool {
	if slices.ContainsFunc(external, func(source string) bool { return volume.MayExpandTo(source, name) }) {
		return true
	}
	original, _, isSpare := volume.ParseKeptName(name)
	return isSpare && isExternal(original, external)
}
