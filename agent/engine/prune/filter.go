// Package prune reads the filters that the prune commands share.
package prune

import (
	"time"

	"skein/agent/api/dockerapi"
	"skein/runtime/errkind"
)

// Filter says what a prune leaves alone.
type Filter struct {
	before time.Time         // what was made later stays; zero: nothing does for that reason
	labels dockerapi.Filters // what these do not match stays
}

// Parse reads the filters "until", "label" and "label!".
func Parse(f dockerapi.Filters) (p Filter, err error) {
	p = Filter{labels: f}
	switch until := f["until"]; {
	case len(until) > 1:
		return p, errkind.Invalid("more than one until filter specified")
	case len(until) == 1:
		p.before, err = dockerapi.ParseUntil(until[0])
	}
	return p, err
}

// Keeps reports whether an object is excluded from the prune.
func (p Filter) Keeps(labels map[string]string, created time.Time) bool {
	return !p.before.IsZero() && created.After(p.before) || !p.labels.MatchLabels(labels)
}
