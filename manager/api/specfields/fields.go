// Package specfields takes the spec of a service apart by keys, for plans, histories, verdicts and rollbacks. See DESIGN.md.
package specfields

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/jsondiff"
	"skein/manager/api/route"
)

// Key names a field, whatever position its entry has: {Mount, "/data", ".Source"}, or {Task, "Args", "[1]"}.
type Key struct {
	Kind         Kind
	Name, Option string
}

// Fields is a spec, taken apart.
type Fields struct {
	entries     []*entry
	byPath      map[string]string
	style       jsondiff.Style
	labels      map[string]string // as they are spelled
	fingerprint string            // empty unless defaults are filled in
}

// options has the values of an entry, by what follows its path. That is "" for an entry that is a single value.
type options map[string]string

// entry is a member of a keyed list, or any other field.
type entry struct {
	*part
	name     string
	position int
	options  options
}

// path returns that of the entry in its own spec.
func (e *entry) path() string {
	if e.isList() {
		return e.pathAt(e.position)
	}
	return e.prefix + e.name
}

// Of returns what a spec means for its tasks: their defaults are filled in.
func Of(spec *swarm.ServiceSpec) Fields {
	tasks := withDefaults(spec)
	fingerprint := encode(tasks)
	if placement := spec.TaskTemplate.Placement; placement != nil {
		tasks.TaskTemplate.Placement.Constraints = placement.Constraints
	}

	full := *spec
	full.TaskTemplate, full.EndpointSpec = tasks.TaskTemplate, tasks.EndpointSpec
	fields := AsWritten(&full, jsondiff.Readable)
	fields.fingerprint = string(fingerprint)
	return fields
}

// AsWritten returns only the fields that a spec spells out, for showing them. The spec may be nil.
func AsWritten(spec *swarm.ServiceSpec, style jsondiff.Style) Fields {
	numbered := *cmp.Or(spec, &swarm.ServiceSpec{})
	fields := Fields{style: style, labels: numbered.Labels}
	numbered.Labels = numberRoutes(numbered.Labels)
	fields.byPath = style.Fields(encode(numbered))

	entries := map[string]*entry{}
	for path, value := range fields.byPath {
		e := entryAt(path)
		own := e.path()
		if entries[own] == nil {
			e.options = options{}
			entries[own] = e
		}
		entries[own].options[strings.TrimPrefix(path, own)] = value
	}

	for _, e := range entries {
		if e.isList() {
			e.name = e.nameOf(e.options)
		}
	}
	fields.entries = slices.SortedFunc(maps.Values(entries), func(a, b *entry) int { return cmp.Compare(a.position, b.position) })
	return fields
}

// numberRoutes returns a copy of a service's labels in which each route is spelled as skein.routes.N.host.
func numberRoutes(labels map[string]string) map[string]string {
	numbered := map[string]string{}
	all := route.Number(labels)
	for _, label := range slices.Sorted(maps.Keys(all)) { // The later spelling wins, as in the parser.
		key := label
		if number, option := route.SplitLabel(label); route.IsLabel(label) && number >= 0 {
			key = route.Key(number, option)
		}
		numbered[key] = all[label]
	}
	return numbered
}

// entryAt returns the entry that a path leads into, without its options.
func entryAt(path string) *entry {
	for i := range parts {
		p := &parts[i]
		rest, fits := strings.CutPrefix(path, p.prefix)
		if !fits {
			continue
		}
		if !p.isList() {
			name, _, _ := strings.Cut(rest, "[")
			return &entry{part: p, name: name}
		}

		number, _, _ := strings.Cut(strings.TrimLeft(rest, "[."), ".")
		position, err := strconv.Atoi(strings.TrimSuffix(number, "]"))
		if err == nil && strings.HasPrefix(path+".", p.pathAt(position)+".") {
			return &entry{part: p, position: position}
		}
	}
	panic("the last part fits every path")
}
