package redact

import "slices"

// This file has what hiding in a build's progress needs: that text comes in chunks, and names its images as it goes.

// Decided returns the length of the part of a text that can be hidden without knowing what follows. The rest may begin a value.
func (v *Values) Decided(text string) int {
	all := v.compiled()
	length := len(text) - max(all.confidential.begunAtEnd(text), all.ofTasks.begunAtEnd(text))

	// The end of a whole value may look like the beginning of another.
	for _, s := range merged(slices.Concat(all.confidential.find(text), all.ofTasks.find(text))) {
		if s.start < length && length < s.end {
			return s.start
		}
	}
	return length
}

// AddImage keeps the name of an image visible. Unlike other additions, it may follow the first text.
func (v *Values) AddImage(name string) {
	if slices.Contains(v.Public, name) {
		return
	}
	v.Public = append(v.Public, name)
	if v.finders != nil {
		v.finders.public = v.publicFinder()
	}
}
