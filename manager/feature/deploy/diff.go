package deploy

import (
	"bytes"

	"skein/manager/api/jsondiff"
	"skein/manager/api/project"
	"skein/manager/api/redact"
)

// Kinds of changes beside store.KindSecret and store.KindConfig.
const (
	kindService = "service"
	kindNetwork = "network"
)

// compare lists what differs between two revisions.
func compare(from, to revision) []project.Change {
	changes := []project.Change{}
	add := func(kind string, from, to map[string]any) {
		for _, name := range keys(from, to) {
			c := project.Change{Kind: kind, Name: name, Action: project.Update}
			if from[name] == nil {
				c.Action = project.Create
			} else if to[name] == nil {
				c.Action = project.Remove
			} else if c.Fields = fields(from[name], to[name]); c.Fields == nil {
				continue
			}
			changes = append(changes, c)
		}
	}
	a, b := from.objects(), to.objects()
	for _, kind := range keys(a, b) {
		add(kind, a[kind], b[kind])
	}
	titleFields(changes, from, to)
	return changes
}

// objects returns what is compared of a revision, by kind and name.
func (r revision) objects() map[string]map[string]any {
	all := map[string]map[string]any{}
	put := func(kind, name string, v any) {
		if all[kind] == nil {
			all[kind] = map[string]any{}
		}
		all[kind][name] = v
	}
	for name := range r.Services {
		put(kindService, name, r.byNames(name))
	}
	for _, n := range r.Networks {
		put(kindNetwork, n.Name, n)
	}
	for _, d := range r.Data {
		put(d.Kind, d.Name, d)
	}
	return all
}

// fields compares two values as JSON.
func fields(from, to any) (list []project.Field) {
	before, after := encode(from), encode(to)
	if bytes.Equal(before, after) {
		return nil
	}
	for _, c := range jsondiff.Changes(flat(before, after)) {
		list = append(list, project.Field{Path: c.Path, Old: c.Old, New: c.New})
	}
	return list
}

func flat(before, after []byte) redact.Diff {
	d, _ := jsondiff.Flatten(before, after, jsondiff.Readable) // they were just encoded
	return d
}
