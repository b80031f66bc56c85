package dockerapi

import (
	"regexp"
	"slices"
	"strings"
)

// Names compiles the values of key as docker does for names of containers, networks and volumes: each value is a regular expression, and one that is found in a
// name is enough. Without values everything matches.
func (f Filters) Names(key string) func(names ...string) bool {
	want := f[key]
	var patterns []*regexp.Regexp
	for _, v := range want {
		if p, err := regexp.Compile(v); err == nil { // like docker's engine, which finds nothing by an invalid one
			patterns = append(patterns, p)
		}
	}
	return func(names ...string) bool {
		return len(want) == 0 || slices.ContainsFunc(names, func(name string) bool {
			return slices.ContainsFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(name) })
		})
	}
}

// MatchLabels reports whether labels have all that the filter label names ("key" or "key=value") and nothing that label! names.
func (f Filters) MatchLabels(labels map[string]string) bool {
	has := func(want string) bool {
		k, v, hasValue := strings.Cut(want, "=")
		got, ok := labels[k]
		return ok && (!hasValue || got == v)
	}
	for _, l := range f["label"] {
		if !has(l) {
			return false
		}
	}
	for _, l := range f["label!"] {
		if has(l) {
			return false
		}
	}
	return true
}
