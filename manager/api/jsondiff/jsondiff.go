// Package jsondiff compares two specs field by field: for a service's history, a plan, and a deploy's decisions. Managers and the command
// line use it. Empty objects and lists, in which clients differ, count as absent.
package jsondiff

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"skein/manager/api/redact"
)

// Change is one field that changed. Old or New is empty where there was, or is, none.
type Change struct {
	Path string
	Old  string `json:",omitempty"`
	New  string `json:",omitempty"`
}

// Style is how paths and values are written. Both are part of answers that programs read.
type Style int

const (
	// Literal is that of a service's history: paths and values as in the JSON. An empty text counts as absent.
	Literal Style = iota
	// Readable is that of plans: a variable is Env.NAME, a duration has its unit, and the empty text is "".
	Readable
)

// Compare lists the fields in which two revisions of a service's history differ. With nil for hidden, it shows credentials.
func Compare(before, after []byte, hidden *redact.Values) ([]Change, error) {
	d, err := Flatten(before, after, Literal)
	if err != nil {
		return nil, err
	}
	changes := Changes(d)
	if hidden != nil {
		hide := hidden.InDiff(d)
		for i, c := range changes {
			changes[i].Old, changes[i].New = hide(c.Path, c.Old, c.New)
		}
	}
	return changes, nil
}

// Changes lists the paths whose values differ, in their order.
func Changes(d redact.Diff) (changes []Change) {
	all := maps.Clone(d.Before)
	maps.Copy(all, d.After)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		if d.Before[path] != d.After[path] {
			changes = append(changes, Change{path, d.Before[path], d.After[path]})
		}
	}
	return changes
}

// Flatten returns the fields of two JSON values by path.
func Flatten(before, after []byte, style Style) (redact.Diff, error) {
	d := redact.Diff{Before: map[string]string{}, After: map[string]string{}}
	if err := cmp.Or(style.decode(before, d.Before), style.decode(after, d.After)); err != nil {
		return d, fmt.Errorf("a spec is not JSON: %w", err)
	}
	return d, nil
}

func (s Style) decode(text []byte, into map[string]string) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var v any
	err := d.Decode(&v)
	s.flatten("", v, into)
	return err
}

func (s Style) flatten(path string, v any, into map[string]string) {
	switch v := v.(type) {
	case nil:
	case map[string]any:
		for key, item := range v {
			if path != "" {
				key = path + "." + key
			}
			s.flatten(key, item, into)
		}
	case []any:
		for i, item := range v {
			text, _ := item.(string)
			name, value, ok := strings.Cut(text, "=")
			if ok && s == Readable && strings.HasSuffix(path, ".Env") { // a new variable shifts no other
				s.flatten(path+"."+name, value, into)
			} else {
				s.flatten(fmt.Sprintf("%s[%d]", path, i), item, into)
			}
		}
	default:
		into[path] = s.value(path, v)
	}
}

var durationField = regexp.MustCompile(`(Delay|Interval|Monitor|Period|Timeout|Window)$`)

func (s Style) value(path string, v any) string {
	text := fmt.Sprint(v)
	if s == Literal {
		return text
	}
	if number, ok := v.(json.Number); ok && durationField.MatchString(path) {
		if n, err := number.Int64(); err == nil {
			return time.Duration(n).String()
		}
	}
	if text == "" || text[0] == '"' { // or it could be taken for the empty text
		return fmt.Sprintf("%q", text)
	}
	return text
}
