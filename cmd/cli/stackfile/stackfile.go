// Package stackfile reads the text of Compose files, and says at which line something stands.
package stackfile

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"skein/manager/api/printable"
	"skein/runtime/textfile"
)

// File is one Compose file.
type File struct {
	Name  string
	Text  []byte
	Alone bool // it is not from this machine, whose files must stay closed to it
	root  yaml.Node
}

// Read reads the file that the user calls name.
func Read(name string, r io.Reader) (File, error) {
	text, err := textfile.Read(name, r)
	if err != nil {
		return File{}, err
	}
	f := File{Name: name, Text: text}
	if err := yaml.Unmarshal(text, &f.root); err != nil {
		return f, f.syntaxError(err)
	}
	return f, f.checkLimits()
}

// HasMergeTags reports whether the file has !reset or !override, which Docker's loader overlooks.
func (f File) HasMergeTags() bool { return hasMergeTags(&f.root) }

func hasMergeTags(n *yaml.Node) bool {
	return n.Tag == "!reset" || n.Tag == "!override" || slices.ContainsFunc(n.Content, hasMergeTags)
}

// HasKeyWithoutColon reports whether the file has a key like b in "{a: 1, b}". Only the text tells that from "{a: 1, b: }".
func (f File) HasKeyWithoutColon(key string) bool { return f.hasKeyWithoutColon(&f.root, key) }

func (f File) hasKeyWithoutColon(n *yaml.Node, key string) bool {
	hasBraces := n.Kind == yaml.MappingNode && n.Style&yaml.FlowStyle != 0
	for i, child := range n.Content {
		if hasBraces && i%2 == 0 && child.Value == key {
			rest, found := strings.CutPrefix(strings.TrimLeft(f.lineFrom(child), `"'`), key)
			if found && !strings.HasPrefix(strings.TrimLeft(rest, "\"' \t"), ":") {
				return true
			}
		}
		if f.hasKeyWithoutColon(child, key) {
			return true
		}
	}
	return false
}

// lineFrom returns the text from the start of a node to the end of that line.
func (f File) lineFrom(n *yaml.Node) string {
	number := 0
	for line := range bytes.Lines(f.Text) {
		number++
		if number == n.Line {
			characters := bytes.Runes(line)
			return string(characters[min(n.Column-1, len(characters)):])
		}
	}
	return ""
}

// members returns the values of a mapping, with aliases and merge keys resolved. Other nodes have none.
func members(n yaml.Node) (m map[string]yaml.Node) {
	_ = n.Decode(&m)
	return m
}

// find follows a path as far as the file has it. Each key adds two to depth, and one that may come from extends adds one.
func (f File) find(path []string) (line, depth int) {
	n := f.root
	for _, key := range path {
		next, ok := members(n)[key]
		if i, err := strconv.Atoi(key); err == nil && n.Kind == yaml.SequenceNode && i >= 0 && i < len(n.Content) {
			next, ok = *n.Content[i], true
		}
		isEntry := func(item *yaml.Node) bool { return strings.HasPrefix(item.Value, key+"=") } // as in a list of labels
		if i := slices.IndexFunc(n.Content, isEntry); i >= 0 && n.Kind == yaml.SequenceNode {
			next, ok = *n.Content[i], true
		}
		if !ok {
			if base, extends := members(n)["extends"]; extends {
				line, depth = base.Line, depth+1
			}
			break
		}
		line = next.Line // for a merged key: in the anchor
		for i := 0; i < len(n.Content); i += 2 {
			if n.Content[i].Value == key {
				line = n.Content[i].Line
			}
		}
		n, depth = next, depth+2
	}
	return line, depth
}

// Note is a remark on one key.
type Note struct {
	file string
	line int
	text string

	// Of a key of a service: its name, and the text without it.
	service, remark string
}

func (n Note) String() string {
	return printable.Line(fmt.Sprintf("%s:%d: %s", n.file, n.line, n.text))
}

// Text is the key and the remark, without the file and the line.
func (n Note) Text() string { return n.text }

// At places a remark in the last of the files that have most of the path: later files override earlier ones.
func At(files []File, text string, path ...string) Note {
	var note Note
	most := 0
	for _, f := range files {
		if line, depth := f.find(path); depth >= most {
			note, most = Note{file: f.Name, line: max(line, 1)}, depth
		}
	}
	note.text = strings.Join(path, ".") + ": " + text
	if len(path) > 2 && path[0] == "services" {
		note.service, note.remark = path[1], path[2]+": "+text
	}
	return note
}

// maxRepeats is for how many services a remark has a line each, and how many others are named where it is said once.
const maxRepeats = 3

// Format returns one line for each note, in the order of the files' lines. What holds for many services is said at the first.
func Format(notes []Note) string {
	slices.SortFunc(notes, func(a, b Note) int {
		return cmp.Or(cmp.Compare(a.file, b.file), cmp.Compare(a.line, b.line), cmp.Compare(a.text, b.text))
	})
	notes = slices.Compact(slices.Clone(notes))
	services := map[string][]string{} // by remark
	for _, n := range notes {
		if n.service != "" && !slices.Contains(services[n.remark], n.service) {
			services[n.remark] = append(services[n.remark], n.service)
		}
	}
	var b strings.Builder
	said := map[string]bool{}
	for _, n := range notes {
		if all := services[n.remark]; len(all) > maxRepeats {
			if said[n.remark] {
				continue
			}
			others := strings.Join(all[1:1+maxRepeats], ", ")
			if rest := len(all) - 1 - maxRepeats; rest > 0 {
				others += fmt.Sprintf(" and %d more", rest)
			}
			said[n.remark], n.text = true, n.text+" (also for "+others+")"
		}
		fmt.Fprintln(&b, n)
	}
	return b.String()
}
