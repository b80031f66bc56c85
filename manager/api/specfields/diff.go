package specfields

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/jsondiff"
	"skein/manager/api/redact"
)

// Action is what has happened to the entry that a change belongs to, or to its list.
type Action int

// The last two change no entry, and have a remark as their new value.
const (
	Edited Action = iota
	Added
	Removed
	Reordered // the entries that both specs have are in another order
	Respelled // the same is written in another way
)

// Change is one field that differs. In its Path, an entry has its position in the newer spec, and removed entries come after the last.
type Change struct {
	Key
	jsondiff.Change
	Action Action
	// IsInList says that the field belongs to an entry of a keyed list.
	IsInList bool
	// OldName and OldPath are those in the older spec. For an entry that was added, they are the new ones.
	OldName, OldPath string
}

// Changes are sorted by their paths.
type Changes []Change

// Diff returns what differs between two specs, which must have been taken apart in the same way.
func Diff(before, after Fields) (changes Changes) {
	removed := map[Kind]int{} // how many entries so far
	uses := map[Key]int{}     // more than 1 for a key that a spec repeats
	pairs := match(before.entries, after.entries)
	for _, p := range pairs {
		uses[p.newest().key()]++
	}

	for _, p := range pairs {
		e := p.newest()
		path := e.path()
		if p.after == nil && e.isList() {
			path = e.pathAt(freePosition(after.entries, e.kind) + removed[e.kind])
			removed[e.kind]++
		}
		for _, c := range p.changes(path) {
			if e.kind == Variable && after.style == jsondiff.Readable && uses[e.key()] == 1 {
				c = c.byVariableName()
			}
			changes = append(changes, c)
		}
	}

	changes = append(changes, reorderings(pairs, changes)...)
	changesLabel := func(c Change) bool { return strings.HasPrefix(c.Path, labelsPath) }
	if after.style == jsondiff.Readable && !maps.Equal(before.labels, after.labels) && !slices.ContainsFunc(changes, changesLabel) {
		changes = append(changes, remark(Service, "Labels", Respelled, "(written differently)"))
	}
	// An empty object, such as a log driver without a name, has no fields. But the fingerprint tells it from none.
	if before.fingerprint != after.fingerprint && !changes.ReplacesTasks() {
		changes = append(changes, remark(Task, "TaskTemplate", Respelled, "(written differently)"))
	}
	slices.SortFunc(changes, func(a, b Change) int { return cmp.Compare(a.Path, b.Path) })
	return changes
}

// freePosition returns the one after the last entry of a list.
func freePosition(entries []*entry, kind Kind) (position int) {
	for _, e := range entries {
		if e.kind == kind {
			position = max(position, e.position+1)
		}
	}
	return position
}

// changes lists the options that differ, below the path that the entry gets.
func (p pair) changes(path string) (changes Changes) {
	newest, oldest := p.newest(), p.oldest()
	values := redact.Diff{Before: oldest.options, After: newest.options}
	action := Edited
	if p.before == nil {
		action, values.Before = Added, options{}
	} else if p.after == nil {
		action, values.After = Removed, options{}
	}

	for _, c := range jsondiff.Changes(values) {
		key := Key{newest.kind, newest.name, c.Path}
		c.Path = path + key.Option
		changes = append(changes, Change{
			Key: key, Change: c, Action: action, IsInList: newest.isList(),
			OldName: oldest.name, OldPath: oldest.path() + key.Option,
		})
	}
	return changes
}

// byVariableName turns Env[3] with NAME=VALUE into Env.NAME with VALUE. A variable without a value keeps its position.
func (c Change) byVariableName() Change {
	if c.Old == c.Name || c.New == c.Name {
		return c
	}
	valueOf := func(variable string) string {
		if _, value, isSet := strings.Cut(variable, "="); isSet {
			return jsondiff.Quote(value)
		}
		return ""
	}

	list, _, _ := strings.Cut(c.Path, "[")
	c.Change = jsondiff.Change{Path: list + "." + c.Name, Old: valueOf(c.Old), New: valueOf(c.New)}
	c.OldPath = c.Path
	return c
}

// reorderings has one change for each list in which the entries that stay are in another order.
func reorderings(pairs []pair, edits Changes) (changes Changes) {
	formerPositions := map[*part][]int{}
	for _, p := range pairs {
		if p.before != nil && p.after != nil && p.before.name == p.after.name {
			formerPositions[p.after.part] = append(formerPositions[p.after.part], p.before.position)
		}
	}
	for list, positions := range formerPositions {
		followsFromEdit := list.isSorted && slices.ContainsFunc(edits, func(c Change) bool { return c.Kind == list.kind })
		if !slices.IsSorted(positions) && !followsFromEdit {
			changes = append(changes, remark(list.kind, list.prefix, Reordered, "(another order)"))
		}
	}
	return changes
}

func remark(kind Kind, path string, action Action, text string) Change {
	return Change{Key: Key{Kind: kind}, Change: jsondiff.Change{Path: path, New: text}, Action: action, OldPath: path}
}

// Without returns the changes of all other kinds.
func (changes Changes) Without(kinds ...Kind) Changes {
	return slices.DeleteFunc(slices.Clone(changes), func(c Change) bool { return slices.Contains(kinds, c.Kind) })
}

// ReplacesTasks reports whether the changes need new tasks. For two results of Of, that is whether their fingerprints differ.
func (changes Changes) ReplacesTasks() bool {
	return len(changes.Without(Service, Route, Window, Constraint)) > 0
}

// DiffToShow is Diff with credentials hidden. With nil for hidden, it shows them.
func DiffToShow(before, after Fields, hidden *redact.Values) Changes {
	changes := Diff(before, after)
	if hidden == nil {
		return changes
	}

	hide := hidden.InDiff(redact.Diff{Before: before.byPath, After: after.byPath})
	for i, c := range changes {
		shown := &changes[i]
		shown.Old, shown.New = hide(c.Path, c.Old, c.New)

		// What a confidential value replaces is hidden too. An entry with another key may have done that, at the same position.
		if c.New == "" || shown.Old == c.Old {
			shown.Old, _ = hide(c.OldPath, c.Old, after.byPath[c.OldPath])
		}
		if c.Old == "" || shown.New == c.New {
			_, shown.New = hide(c.Path, before.byPath[c.Path], c.New)
		}
	}
	return changes
}

// History lists what differs between two stored specs, in the style of a service's history.
func History(before, after []byte, hidden *redact.Values) (list []jsondiff.Change) {
	fieldsOf := func(spec []byte) Fields { return AsWritten(decode[*swarm.ServiceSpec](spec), jsondiff.Literal) }
	for _, c := range DiffToShow(fieldsOf(before), fieldsOf(after), hidden) {
		list = append(list, c.Change)
	}
	return list
}
