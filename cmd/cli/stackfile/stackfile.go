// Package stackfile says where in the Compose files of a stack something stands, and which of their keys a stack ignores.
package stackfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// File is one Compose file.
type File struct {
	name string
	root yaml.Node
}

// Parse reads the text of the file that the user calls name.
func Parse(name string, text []byte) (File, error) {
	f := File{name: name}
	if err := yaml.Unmarshal(text, &f.root); err != nil {
		return f, fmt.Errorf("%s: %w", name, err)
	}
	return f, nil
}

// members returns the values of a mapping, with aliases and merge keys resolved. Other nodes have none.
func members(n yaml.Node) (m map[string]yaml.Node) {
	_ = n.Decode(&m)
	return m
}

// find follows a path as far as the file has it.
func (f File) find(path []string) (line, depth int) {
	n := f.root
	for _, key := range path {
		next, ok := members(n)[key]
		if !ok {
			break
		}
		line = next.Line // for a merged key: in the anchor
		for i := 0; i < len(n.Content); i += 2 {
			if n.Content[i].Value == key {
				line = n.Content[i].Line
			}
		}
		n, depth = next, depth+1
	}
	return line, depth
}

// Note is a remark on one key.
type Note struct {
	file string
	line int
	text string
}

// At places a remark in the last of the files that have most of the path: later files override earlier ones.
func At(files []File, text string, path ...string) Note {
	var note Note
	most := 0
	for _, f := range files {
		if line, depth := f.find(path); depth >= most {
			note, most = Note{file: f.name, line: max(line, 1)}, depth
		}
	}
	note.text = strings.Join(path, ".") + ": " + text
	return note
}

// Format returns one line for each note, in the order of the files' lines.
func Format(notes []Note) string {
	slices.SortFunc(notes, func(a, b Note) int {
		return cmp.Or(cmp.Compare(a.file, b.file), cmp.Compare(a.line, b.line), cmp.Compare(a.text, b.text))
	})
	var b strings.Builder
	for _, n := range notes {
		fmt.Fprintf(&b, "%s:%d: %s\n", n.file, n.line, n.text)
	}
	return b.String()
}
