// Package jsondiff compares two revisions of a service's spec field by field, for its history. Managers and the command line use it.
package jsondiff

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"skein/manager/api/redact"
)

// Change is one field that changed. Old or New is empty where there was, or is, none.
type Change struct {
	Path string
	Old  string `json:",omitempty"`
	New  string `json:",omitempty"`
}

// Compare lists the fields in which two JSON values differ, by path.
func Compare(before, after []byte, showCredentials bool) ([]Change, error) {
	d := redact.Diff{Before: map[string]string{}, After: map[string]string{}}
	err := decode(before, d.Before)
	if err == nil {
		err = decode(after, d.After)
	}
	if err != nil {
		return nil, fmt.Errorf("a spec is not JSON: %w", err)
	}
	all := maps.Clone(d.Before)
	maps.Copy(all, d.After)
	var out []Change
	for _, path := range slices.Sorted(maps.Keys(all)) {
		c := Change{path, d.Before[path], d.After[path]}
		if c.Old == c.New {
			continue
		}
		if !showCredentials {
			c.Old, c.New = d.Hide(path, c.Old, c.New)
		}
		out = append(out, c)
	}
	return out, nil
}

func decode(text []byte, into map[string]string) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var v any
	err := d.Decode(&v)
	flatten("", v, into)
	return err
}

func flatten(path string, v any, into map[string]string) {
	switch v := v.(type) {
	case map[string]any:
		for k, x := range v {
			if path != "" {
				k = path + "." + k
			}
			flatten(k, x, into)
		}
	case []any:
		for i, x := range v {
			flatten(fmt.Sprintf("%s[%d]", path, i), x, into)
		}
	case nil:
	default:
		into[path] = fmt.Sprint(v)
	}
}
