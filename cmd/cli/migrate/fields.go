package migrate

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// object is JSON of Docker's API, or a part of a Compose file. Converting takes fields out of the first, so what is left does not fit: also
// a field that was added to the API after this was written.
type object map[string]any

// objectOf takes a value of the API, or its raw JSON.
func objectOf(v any) (o object) {
	text, _ := json.Marshal(v) // it came as JSON
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	_ = d.Decode(&o)
	return asObject(withIntegers(map[string]any(o)))
}

func withIntegers(v any) any {
	switch v := v.(type) {
	case json.Number:
		n, _ := v.Int64() // the API has no fractions but one
		if f, _ := v.Float64(); strings.ContainsAny(v.String(), ".e") {
			return f
		}
		return n
	case map[string]any:
		for key := range v {
			v[key] = withIntegers(v[key])
		}
	case []any:
		for i := range v {
			v[i] = withIntegers(v[i])
		}
	}
	return v
}

func asObject(v any) object {
	m, _ := v.(map[string]any)
	return m
}

func asText(v any) string {
	s, _ := v.(string)
	return s
}

func asList(v any) []any {
	l, _ := v.([]any)
	return l
}

func isEmpty(v any) bool {
	switch v := v.(type) {
	case map[string]any:
		return len(v) == 0
	case object:
		return len(v) == 0
	case []any:
		return len(v) == 0
	}
	return v == nil || v == "" || v == false || v == int64(0)
}

// take removes the field at a path with dots, and returns it.
func (o object) take(path string) any {
	key, rest, deeper := strings.Cut(path, ".")
	if deeper {
		return asObject(o[key]).take(rest)
	}
	defer delete(o, key)
	return o[key]
}

// put sets the field at a path with dots, unless the value is empty.
func (o object) put(path string, v any) {
	if !isEmpty(v) {
		o.force(path, v)
	}
}

func (o object) force(path string, v any) {
	key, rest, deeper := strings.Cut(path, ".")
	if !deeper {
		o[key] = v
		return
	}
	if o[key] == nil {
		o[key] = map[string]any{}
	}
	asObject(o[key]).force(rest, v)
}

func (o object) add(key string, v any) { o[key] = append(asList(o[key]), v) }

// move takes fields to another object. Each is FROM=TO; after TO, ":time" says that it has nanoseconds, ":cpus" billionths, and ":text" that
// Compose wants a string.
func (o object) move(to object, fields string) {
	for _, field := range strings.Fields(fields) {
		from, path, _ := strings.Cut(field, "=")
		path, unit, _ := strings.Cut(path, ":")
		v := o.take(from)
		switch n, _ := v.(int64); {
		case n != 0 && unit == "time":
			v = time.Duration(n).String()
		case n != 0 && unit == "text":
			v = fmt.Sprint(n)
		case n != 0 && unit == "cpus":
			v = fmt.Sprint(float64(n) / 1e9)
		}
		to.put(path, v)
	}
}

// rest lists the fields that are left, but for those that are empty or named in usual, as PATH or PATH=VALUE.
func (o object) rest(prefix, usual string) (left []string) {
	for _, key := range slices.Sorted(maps.Keys(o)) {
		path, v := prefix+key, o[key]
		switch known := strings.Fields(usual); {
		case isEmpty(v), slices.Contains(known, path), slices.Contains(known, fmt.Sprint(path, "=", v)):
		case asObject(v) != nil:
			left = append(left, asObject(v).rest(path+".", usual)...)
		default:
			left = append(left, path)
		}
	}
	return left
}

// escaped doubles each dollar, which Compose would take for a variable.
func escaped(v any) any {
	switch v := v.(type) {
	case string:
		return strings.ReplaceAll(v, "$", "$$")
	case object:
		return escaped(map[string]any(v))
	case map[string]any:
		out := make(map[string]any, len(v))
		for key := range v {
			out[key] = escaped(v[key])
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = escaped(v[i])
		}
		return out
	}
	return v
}
