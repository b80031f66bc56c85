// Package setting declares each label skein.* and each key of x-skein once, in table.go and table_features.go. Parsers, the managers'
// checks, grants, the wording of plans, the reference page and the JSON Schema for editors all read that table.
//
// Labels are the stored form. People may spell a value in more ways than released nodes read, such as 7d for 168h, so whatever stores
// labels calls Normalize first. It never changes a label that a release has accepted.
//
// A row checks one value. Rules between settings, and grammars that only one feature has, are in the package of that feature.
package setting

import (
	"cmp"
	"errors"
	"slices"
	"strings"
)

// Prefix begins the name of every setting.
const Prefix = "skein."

// Object is a set of the kinds of things that have settings.
type Object uint16

// The kinds of objects.
const (
	Service Object = 1 << iota
	Node
	Network
	Cluster
	Container
	Volume
	// Content is secrets and configs, which have no settings.
	Content
	// File and VolumeInFile have the keys of x-skein that do not become labels: at the top of a Compose file, and under a volume.
	File
	VolumeInFile

	// Any is all of them.
	Any = ^Object(0)
)

func (o Object) String() string {
	var names []string
	for i, name := range []string{"service", "node", "network", "cluster", "container", "volume", "secret or config", "top of a file", "volume in a file"} {
		if o&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// Owner says whose decision a setting is, and so what deploys and rollbacks do with it.
type Owner string

// The owners.
const (
	// Revision settings are part of a version of the app: a deploy replaces them, and a rollback brings the earlier ones back.
	Revision Owner = "revision"
	// Data settings protect a volume. They outlast rollbacks, and deploys that leave them out.
	Data Owner = "data"
	// Operator settings stay until a person changes them.
	Operator Owner = "operator"
)

// Section is the settings of one feature. Its rows inherit On and Owner.
type Section struct {
	Title string
	Page  string // the page that explains the feature, relative to docs/
	// Group begins the names of all its settings, and of no others. It is empty if they have no common name.
	Group string
	// ItemNoun says what the placeholder in its names stands for, such as "volume".
	ItemNoun string

	On    Object
	Owner Owner
}

// Setting is a row of the table.
type Setting struct {
	// Name is the label. A part in capitals, such as VOLUME, is a placeholder.
	Name    string
	Section *Section
	Form
	Default string   // as a label; empty if there is none, or if Help has to explain it
	Aliases []string // other words for the last part of Name
	Title   string   // what a plan calls it
	Help    string

	On    Object
	Owner Owner
	// NeedsGrant marks a setting that reaches beyond its own stack. A deployer may only set it with a grant.
	NeedsGrant bool
	// MayInherit marks a setting whose absent label can stand for the value of the stack, in place of Default.
	MayInherit bool
	// Secret keeps the value out of messages.
	Secret bool

	// Name is before + placeholder + after.
	before, placeholder, after string
}

// Of is a setting whose values have the type T.
type Of[T any] struct {
	*Setting
	parse        func(stored string) (T, bool)
	defaultValue T
}

var table []*Setting

// add declares a setting. key follows the section's group, or else Prefix. An empty key names the group itself.
func add[T any](section *Section, key string, t valueType[T], row Setting) Of[T] {
	row.Name = Prefix + key
	if section.Group != "" {
		row.Name = strings.TrimSuffix(section.Group+"."+key, ".")
	}
	row.Section = section
	row.Form = t.Form
	row.valid = func(stored string) bool {
		_, ok := t.parse(stored)
		return ok
	}
	row.On = cmp.Or(row.On, section.On)
	row.Owner = cmp.Or(row.Owner, section.Owner, Revision)
	if row.On&^(Node|Cluster) == 0 {
		row.Owner = Operator // No deploy reaches these objects.
	}
	row.before = row.Name
	for part := range strings.SplitSeq(key, ".") {
		if IsPlaceholder(part) {
			row.placeholder = part
			row.before, row.after, _ = strings.Cut(row.Name, part)
		}
	}
	table = append(table, &row)

	typed := Of[T]{Setting: &row, parse: t.parse}
	if row.Default != "" {
		typed.defaultValue, _ = t.parse(row.Default) // A test reads all defaults.
	}
	return typed
}

// IsPlaceholder reports whether a part of a setting's name stands for a name that the user chooses.
func IsPlaceholder(part string) bool { return part != strings.ToLower(part) }

// All returns the settings that any of these kinds of objects have, sorted by name.
func All(on Object) []*Setting {
	all := slices.DeleteFunc(slices.Clone(table), func(s *Setting) bool { return s.On&on == 0 })
	slices.SortStableFunc(all, func(a, b *Setting) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Label returns the setting's name with an item, such as the name of a volume, in place of its placeholder.
func (s *Setting) Label(item string) string { return s.before + item + s.after }

// Parse reads a value in any spelling.
func (s Of[T]) Parse(text string) (T, error) {
	value, ok := s.parse(s.Stored(text))
	if !ok {
		return s.defaultValue, errors.New("want " + s.Want)
	}
	return value, nil
}

// DefaultValue is what counts without a label: the zero value if the setting has no default.
func (s Of[T]) DefaultValue() T { return s.defaultValue }

// Get returns the value in an object's labels, or the default.
func (s Of[T]) Get(labels map[string]string) T { return s.GetFor(labels, "") }

// GetFor is Get for a setting with a placeholder.
func (s Of[T]) GetFor(labels map[string]string, item string) T {
	if value := s.LookupFor(labels, item); value != nil {
		return *value
	}
	return s.defaultValue
}

// Lookup returns the value in an object's labels, or nil if they have no valid one.
func (s Of[T]) Lookup(labels map[string]string) *T { return s.LookupFor(labels, "") }

// LookupFor is Lookup for a setting with a placeholder.
func (s Of[T]) LookupFor(labels map[string]string, item string) *T {
	label := s.Label(item)
	text, found := labels[label]
	for _, alias := range s.Aliases {
		if other, ok := labels[withLastPart(label, alias)]; ok {
			text, found = other, true // An alias wins, as it does in Normalize.
		}
	}
	if !found {
		return nil
	}
	value, ok := s.parse(s.Stored(text))
	if !ok {
		return nil
	}
	return &value
}

func lastPart(label string) string { return label[strings.LastIndexByte(label, '.')+1:] }

func withLastPart(label, part string) string {
	return strings.TrimSuffix(label, lastPart(label)) + part
}
