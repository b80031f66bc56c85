// This file finds how numbers and dates were typed. The loader converts them, and opens included and extended files by itself, so it
// cannot be handed corrected nodes. Scalars follows the same paths through the files' nodes.

package stackfile

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// Scalar is an unquoted number or date that the loader spells differently, as 493 for 0755.
type Scalar struct {
	Typed string
	Value any // as YAML has it
}

// Converted is the text that the loader makes of the scalar.
func (s Scalar) Converted() string { return fmt.Sprint(s.Value) }

// Scalars looks such values up in the files of a project.
type Scalars struct {
	documents []*document
	dir       string
	expand    func(string) string
	isAlone   bool                   // no other file may be opened
	opened    map[string][]*document // by path
}

// document is what matters of one YAML document.
type document struct {
	services map[string]yaml.Node
	includes []*yaml.Node
}

// NewScalars takes the project's files and folder. expand replaces the variables in a path or in the name of a service.
func NewScalars(files []File, dir string, expand func(string) string) *Scalars {
	s := &Scalars{dir: dir, expand: expand, opened: map[string][]*document{}}
	for _, f := range files {
		s.documents = append(s.documents, documentsOf(f)...)
		s.isAlone = s.isAlone || f.Alone
	}
	return s
}

func documentsOf(f File) (documents []*document) {
	decoder := yaml.NewDecoder(bytes.NewReader(f.Text))
	for {
		var root yaml.Node
		if decoder.Decode(&root) != nil {
			return documents
		}
		top := members(root)
		documents = append(documents, &document{services: members(top["services"]), includes: resolved(top["include"]).Content})
	}
}

// open leaves errors to the loader, and pipes too, which can be read only once.
func (s *Scalars) open(path string) []*document {
	documents, wasOpened := s.opened[path]
	if wasOpened || s.isAlone {
		return documents
	}

	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		if f, err := Open(path); err == nil {
			documents = documentsOf(f)
		}
	}
	s.opened[path] = documents
	return documents
}

// Under returns the scalars of a service's mapping, such as "build", "args", by their keys.
func (s *Scalars) Under(service string, mapping ...string) map[string]Scalar {
	scalars := map[string]Scalar{}
	for key, entry := range s.entriesOf(service, mapping) {
		if scalar, isConverted := scalarOf(resolved(entry)); isConverted {
			scalars[key] = scalar
		}
	}
	return scalars
}

// TypedAt returns the text of any entry of such a mapping, without its quotes.
func (s *Scalars) TypedAt(service string, mapping []string, key string) (text string, found bool) {
	entry, found := s.entriesOf(service, mapping)[key]
	return resolved(entry).Value, found
}

func (s *Scalars) entriesOf(service string, mapping []string) map[string]yaml.Node {
	m := merger{Scalars: s, mapping: mapping, entries: map[string]yaml.Node{}, visiting: map[visit]bool{}}
	m.add(s.documents, s.dir, service)
	return m.entries
}

func scalarOf(n yaml.Node) (_ Scalar, isConverted bool) {
	scalar := Scalar{Typed: n.Value}
	isPlain := n.Kind == yaml.ScalarNode && n.Style == 0
	if !isPlain || n.Decode(&scalar.Value) != nil {
		return Scalar{}, false
	}

	switch scalar.Value.(type) {
	case int, int64, uint64, float64, time.Time:
		return scalar, scalar.Converted() != scalar.Typed
	}
	return Scalar{}, false
}

func resolved(n yaml.Node) yaml.Node {
	if n.Kind == yaml.AliasNode {
		return *n.Alias
	}
	return n
}

// merger gathers the entries of one mapping, the weakest first. It can ignore !reset and !override: they only remove weaker entries.
type merger struct {
	*Scalars
	mapping  []string
	entries  map[string]yaml.Node
	visiting map[visit]bool // against cycles
}

type visit struct {
	document *document
	service  string
}

// add takes documents whose relative paths count from dir.
func (m merger) add(documents []*document, dir, service string) {
	for _, d := range documents {
		if m.visiting[visit{d, service}] {
			continue
		}
		m.visiting[visit{d, service}] = true

		own := d.services[service]
		m.addExtended(d, dir, resolved(members(own)["extends"]))
		for _, include := range d.includes {
			m.addIncluded(dir, service, resolved(*include))
		}
		m.addOwn(own)

		delete(m.visiting, visit{d, service})
	}
}

func (m merger) addExtended(d *document, dir string, extends yaml.Node) {
	options := members(extends)
	base := m.expand(resolved(options["service"]).Value)
	file := m.expand(resolved(options["file"]).Value)

	switch {
	case extends.Kind == yaml.ScalarNode:
		m.add([]*document{d}, dir, m.expand(extends.Value))
	case file != "":
		path := pathFrom(dir, file)
		m.add(m.open(path), filepath.Dir(path), base)
	case base != "":
		m.add([]*document{d}, dir, base)
	}
}

func (m merger) addIncluded(dir, service string, include yaml.Node) {
	var projectDir string
	if named := resolved(members(include)["project_directory"]).Value; named != "" {
		projectDir = pathFrom(dir, m.expand(named))
	}

	for _, name := range includedPaths(include) {
		path := pathFrom(dir, m.expand(name))
		if projectDir == "" {
			projectDir = filepath.Dir(path)
		}
		m.add(m.open(path), projectDir, service)
	}
}

func (m merger) addOwn(service yaml.Node) {
	n := service
	for _, key := range m.mapping {
		n = members(n)[key]
	}

	if n = resolved(n); n.Kind != yaml.SequenceNode {
		maps.Copy(m.entries, members(n))
		return
	}

	// The entries of a list are text already.
	for _, item := range n.Content {
		key, _, _ := strings.Cut(resolved(*item).Value, "=")
		delete(m.entries, key)
	}
}
