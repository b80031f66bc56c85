package deploy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"skein/manager/api/project"
)

// Kinds of changes beside store.KindSecret and store.KindConfig.
const (
	kindService = "service"
	kindNetwork = "network"
)

// compare lists what differs between two revisions.
func compare(from, to revision) []project.Change {
	changes := []project.Change{}
	add := func(kind string, from, to map[string]any) {
		for _, name := range keys(from, to) {
			c := project.Change{Kind: kind, Name: name, Action: project.Update}
			if from[name] == nil {
				c.Action = project.Create
			} else if to[name] == nil {
				c.Action = project.Remove
			} else if c.Fields = fields(from[name], to[name]); c.Fields == nil {
				continue
			}
			changes = append(changes, c)
		}
	}
	a, b := from.objects(), to.objects()
	for _, kind := range keys(a, b) {
		add(kind, a[kind], b[kind])
	}
	return changes
}

// objects returns what is compared of a revision, by kind and name.
func (r revision) objects() map[string]map[string]any {
	all := map[string]map[string]any{}
	put := func(kind, name string, v any) {
		if all[kind] == nil {
			all[kind] = map[string]any{}
		}
		all[kind][name] = v
	}
	for name := range r.Services {
		put(kindService, name, r.byNames(name))
	}
	for _, n := range r.Networks {
		put(kindNetwork, n.Name, n)
	}
	for _, d := range r.Data {
		put(d.Kind, d.Name, d)
	}
	return all
}

// fields compares two values as JSON. Empty objects and lists, in which clients differ, count as absent.
func fields(from, to any) (list []project.Field) {
	x, y := encode(from), encode(to)
	if bytes.Equal(x, y) {
		return nil
	}
	a, b := flat(x), flat(y)
	for _, path := range keys(a, b) {
		if a[path] != b[path] {
			list = append(list, project.Field{Path: path, Old: a[path], New: b[path]})
		}
	}
	return list
}

func flat(text []byte) map[string]string {
	var tree any
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	_ = dec.Decode(&tree) // it was just encoded
	values := map[string]string{}
	flatten(values, "", tree)
	return values
}

var durationField = regexp.MustCompile(`(Delay|Interval|Monitor|Period|Timeout|Window)$`)

func flatten(into map[string]string, path string, v any) {
	switch v := v.(type) {
	case nil:
	case map[string]any:
		for key, item := range v {
			flatten(into, strings.TrimPrefix(path+"."+key, "."), item)
		}
	case []any:
		for i, item := range v {
			text, _ := item.(string)
			if name, value, ok := strings.Cut(text, "="); ok && strings.HasSuffix(path, ".Env") { // a new variable shifts no other
				flatten(into, path+"."+name, value)
			} else {
				flatten(into, fmt.Sprintf("%s[%d]", path, i), item)
			}
		}
	case json.Number:
		into[path] = v.String()
		if n, err := v.Int64(); err == nil && durationField.MatchString(path) {
			into[path] = time.Duration(n).String()
		}
	default:
		text := fmt.Sprint(v)
		if strings.HasPrefix(text, `"`) { // or it could be taken for the empty text
			text = fmt.Sprintf("%q", text)
		}
		into[path] = cmp.Or(text, `""`)
	}
}
