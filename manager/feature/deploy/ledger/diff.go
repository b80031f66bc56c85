package ledger

import (
	"bytes"
	"cmp"
	"maps"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/jsondiff"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/api/setting"
	"skein/manager/api/specfields"
)

// Kinds of changes beside store.KindSecret and store.KindConfig.
const (
	KindService = "service"
	KindNetwork = "network"
)

// FieldRegistryAuth is the path of the one field of a service that is not in its spec.
const FieldRegistryAuth = "RegistryAuth"

// Compare lists what differs between two revisions.
func Compare(from, to Revision) []project.Change {
	changes := []project.Change{}
	add := func(kind string, from, to map[string]any) {
		for _, name := range SortedKeys(from, to) {
			c := project.Change{Kind: kind, Name: name, Action: project.Update}
			if from[name] == nil {
				c.Action = project.Create
			} else if to[name] == nil {
				c.Action = project.Remove
			} else if c.Fields = FieldsOfObject(from[name], to[name]); c.Fields == nil {
				continue
			}
			changes = append(changes, c)
		}
	}
	a, b := from.Objects(), to.Objects()
	for _, kind := range SortedKeys(a, b) {
		add(kind, a[kind], b[kind])
	}
	return changes
}

// Objects returns what is compared of a revision, by kind and name.
func (r Revision) Objects() map[string]map[string]any {
	all := map[string]map[string]any{}
	put := func(kind, name string, v any) {
		if all[kind] == nil {
			all[kind] = map[string]any{}
		}
		all[kind][name] = v
	}
	for name := range r.Services {
		put(KindService, name, r.ByNames(name))
	}
	for _, n := range r.Networks {
		put(KindNetwork, n.Name, n)
	}
	for _, d := range r.Data {
		put(d.Kind, d.Name, d)
	}
	return all
}

func FieldsOfObject(from, to any) []project.Field {
	if spec, isService := from.(*swarm.ServiceSpec); isService {
		return AsFields(SpecChanges(spec, to.(*swarm.ServiceSpec), nil))
	}
	return ChangedFields(from, to)
}

// ChangedFields compares two values as JSON. For the specs of services there is SpecChanges.
func ChangedFields(from, to any) (list []project.Field) {
	before, after := Encode(from), Encode(to)
	if bytes.Equal(before, after) {
		return nil
	}
	for _, c := range jsondiff.Changes(jsondiff.Flatten(before, after, jsondiff.Readable)) {
		list = append(list, project.Field{Path: c.Path, Old: c.Old, New: c.New})
	}
	return list
}

// SpecChanges returns what a plan shows of two specs, which may be nil. Without changes, a deploy does not write the service.
func SpecChanges(before, after *swarm.ServiceSpec, hidden *redact.Values) specfields.Changes {
	if bytes.Equal(Encode(before), Encode(after)) {
		return nil
	}
	changes := specfields.DiffToShow(specfields.AsWritten(before, jsondiff.Readable), specfields.AsWritten(after, jsondiff.Readable), hidden)

	// Clients list variables in different orders. That is no reason for new tasks, unless a repeated one ends with another value.
	onlyReordersVariables := len(changes) == 1 && changes[0].Kind == specfields.Variable && changes[0].Action == specfields.Reordered
	if onlyReordersVariables && maps.Equal(environmentOf(before), environmentOf(after)) {
		return nil
	}
	return changes
}

func SameSpec(a, b *swarm.ServiceSpec) bool { return len(SpecChanges(a, b, nil)) == 0 }

func environmentOf(spec *swarm.ServiceSpec) map[string]string {
	byName := map[string]string{}
	for _, variable := range spec.TaskTemplate.ContainerSpec.Env {
		name, _, _ := strings.Cut(variable, "=")
		byName[name] = variable
	}
	return byName
}

func AsFields(changes specfields.Changes) (list []project.Field) {
	for _, c := range changes {
		list = append(list, project.Field{Path: c.Path, Old: c.Old, New: c.New, Title: TitleOf(c)})
	}
	return list
}

// TitleOf names a label that holds a setting as the table of settings does. A window that was removed keeps its former number.
func TitleOf(c specfields.Change) string {
	label, isLabel := strings.CutPrefix(ShownPath(c), "Labels.")
	match, known := setting.Find(setting.Service, label)
	if !isLabel || !known || c.Action == specfields.Reordered {
		return ""
	}
	if c.Kind == specfields.Route {
		match.Route = cmp.Or(c.Name, match.Route)
	}
	return match.Subject()
}

// ShownPath is the path at which people find an entry: in the older file if it was removed.
func ShownPath(c specfields.Change) string {
	if c.Action == specfields.Removed {
		return c.OldPath
	}
	return c.Path
}
