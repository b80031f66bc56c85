// Package load reads the labels that let a service's replicas and resources follow its load, and has the types of GET /skein/load.
package load

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
)

// reader takes the labels of one group one by one. It keeps the first error.
type reader struct {
	group string
	left  map[string]string // by what follows the group's name
	known []string
	err   error
}

func newReader(group string, labels map[string]string) *reader {
	r := &reader{group: group, left: map[string]string{}}
	for k, v := range labels {
		if key, ok := strings.CutPrefix(k, group+"."); ok {
			r.left[key] = v
		}
	}
	_, bare := labels[group]
	r.require(!bare, "label %s is unknown: settings have the form %[1]s.NAME", group)
	return r
}

func (r *reader) require(ok bool, format string, args ...any) {
	if !ok && r.err == nil {
		r.err = fmt.Errorf(format, args...)
	}
}

// read hands a label to parse, if it is there.
func (r *reader) read(key, want string, parse func(string) bool) {
	r.known = append(r.known, key)
	if v, ok := r.left[key]; ok {
		delete(r.left, key)
		r.require(parse(v), "label %s.%s=%.100q: want %s", r.group, key, v, want)
	}
}

func (r *reader) refuseRest() {
	if len(r.left) > 0 {
		r.require(false, "label %.100q is unknown: %s has %s", r.group+"."+slices.Min(slices.Collect(maps.Keys(r.left))), r.group, strings.Join(r.known, ", "))
	}
}

func (r *reader) text(key string) (s string) {
	r.read(key, "some text", func(v string) bool { s = v; return v != "" })
	return s
}

func (r *reader) count(key string, n, least, most int) int {
	r.read(key, fmt.Sprintf("a whole number from %d to %d", least, most), func(v string) bool {
		var err error
		n, err = strconv.Atoi(v)
		return err == nil && n >= least && n <= most
	})
	return n
}

func (r *reader) duration(key string, d, least, most time.Duration) time.Duration {
	r.read(key, fmt.Sprintf("a duration from %v to %.0fh", least, most.Hours()), func(v string) bool {
		var err error
		d, err = time.ParseDuration(v)
		return err == nil && d >= least && d <= most
	})
	return d
}

// unit is a way to write an amount.
type unit struct {
	want        string
	least, most float64
	parse       func(string) (float64, error)
}

var (
	plain = unit{"a number above 0", 1e-9, 1e15, parseFloat}
	cpus  = unit{"a number of CPUs, at least 0.01", 0.01, 1 << 14, parseFloat}
	bytes = unit{"a size such as 200M, at least 6M", 6 << 20, 1 << 48, func(v string) (float64, error) { n, err := units.RAMInBytes(v); return float64(n), err }}
)

func parseFloat(v string) (float64, error) { return strconv.ParseFloat(v, 64) }

func (u unit) read(v string) (float64, bool) {
	f, err := u.parse(v)
	return f, err == nil && f >= u.least && f <= u.most
}

func (r *reader) amount(key string, u unit) (f float64) {
	r.read(key, u.want, func(v string) (ok bool) { f, ok = u.read(v); return ok })
	return f
}

func (r *reader) target(key string, u unit) (t Target) {
	r.read(key, "a share such as 60%, or "+u.want, func(v string) (ok bool) {
		if v, t.Percent = strings.CutSuffix(v, "%"); t.Percent {
			u = plain
		}
		t.Value, ok = u.read(v)
		return ok
	})
	return t
}
