// Package jsondiff compares two JSON values field by field, and their lists by position. For the specs of services, use package specfields.
// Empty objects and lists, in which clients differ, count as absent.
package jsondiff

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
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
	// Readable is that of plans: a duration has its unit, and the empty text is "".
	Readable
)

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
func Flatten(before, after []byte, style Style) redact.Diff {
	return redact.Diff{Before: style.Fields(before), After: style.Fields(after)}
}

// Fields returns those of a JSON value by path. A text that is not JSON has none.
func (s Style) Fields(text []byte) map[string]string {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	var value any
	_ = decoder.Decode(&value)

	fields := map[string]string{}
	s.flatten("", value, fields)
	return fields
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
			s.flatten(fmt.Sprintf("%s[%d]", path, i), item, into)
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
	return Quote(text)
}

// Quote writes a text in the style Readable.
func Quote(text string) string {
	if text == "" || text[0] == '"' { // or it could be taken for the empty text
		return fmt.Sprintf("%q", text)
	}
	return text
}
