package route

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Numbered are the labels of a service whose routes are all numbered, so that each can have options of its own.
type Numbered map[string]string

// Number returns a copy of a service's labels in which the routes of the list have numbers too.
func Number(labels map[string]string) Numbered {
	l := Numbered{}
	maps.Copy(l, labels)
	for _, list := range []string{Label, Label + ".host"} {
		for address := range strings.FieldsFuncSeq(l[list], func(r rune) bool { return r == ',' }) {
			l[Key(l.Free(), "host")] = address
		}
		delete(l, list)
	}
	return l
}

// Key returns the label for an option of a numbered route.
func Key(number int, option string) string { return fmt.Sprintf("%s.%d.%s", Label, number, option) }

func numberOf(key string) int {
	if n, _ := SplitLabel(key); IsLabel(key) {
		return n
	}
	return -1
}

func (l Numbered) numbers() (list []int) {
	for key := range l {
		if n := numberOf(key); n >= 0 {
			list = append(list, n)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// Free returns the lowest number that no route has.
func (l Numbered) Free() (n int) {
	for used := l.numbers(); slices.Contains(used, n); {
		n++
	}
	return n
}

// Find returns the number of the route with the host and path of r, or -1. Unknown options hide no route.
func (l Numbered) Find(r Route) int {
	if i := slices.IndexFunc(LenientOf(l), r.Same); i >= 0 {
		return l.numbers()[i]
	}
	return -1
}

// Remove deletes a route with its options.
func (l Numbered) Remove(number int) {
	maps.DeleteFunc(l, func(key, _ string) bool { return numberOf(key) == number })
}

// LabelOf returns the label that sets an option for a route: its own, else that of all routes; "" if there is none.
func (l Numbered) LabelOf(number int, option string) string {
	for _, key := range []string{Key(number, option), Label + "." + option} {
		if _, set := l[key]; set {
			return key
		}
	}
	return ""
}
