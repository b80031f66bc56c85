package follow

import (
	"maps"
	"path"
	"slices"
)

// planUpdate returns what a named volume has after an update to an image.
//
//	old                     image       result
//	index.html              index.html  index.html of the image
//	app-2.js                            app-2.js, now former: open pages still ask for it
//	app-1.js, former                    nothing
//	                        app-3.js    app-3.js
//	docs/, docs/a           docs        docs of the image. No former file can stay below a file
func planUpdate(old, image manifest, pinned []string) manifest {
	next := manifest{}
	hasParent := func(name string) bool { return path.Dir(name) == "." || next[path.Dir(name)].isDir() }

	for _, name := range sortedNames(image) {
		if !hasParent(name) {
			continue // A pinned file is in the place of its directory.
		}

		next[name] = image[name]
		if kept, isThere := old[name]; isThere && leadsTo(name, pinned) {
			kept.Former = false
			next[name] = kept
		}
	}

	for _, name := range sortedNames(old) {
		e := old[name]
		_, isInImage := next[name]
		isOutdated := e.Former && !leadsTo(name, pinned)
		if isInImage || isOutdated || !hasParent(name) {
			continue
		}

		e.Former = true
		next[name] = e
	}
	return next
}

// sortedNames has each directory before what is in it.
func sortedNames(m manifest) []string { return slices.Sorted(maps.Keys(m)) }

// needsReplacing is false for two directories: only what is in them changes.
func needsReplacing(old, next entry) bool {
	if old.isDir() && next.isDir() {
		return false
	}
	old.Former = next.Former
	return old != next
}
