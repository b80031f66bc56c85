// This file reads routes for clients. A client may be older than its cluster, so only the managers can tell a new option from a typo.

package route

import "github.com/moby/moby/api/types/swarm"

// unknownOptions says what the parser does with a label that this version has no option for.
type unknownOptions int

const (
	refuseUnknown unknownOptions = iota
	skipUnknown
)

// ParseLenient is Parse, but skips unknown options. Since its routes may lack something, never compare versions or grant access by them.
func ParseLenient(labels map[string]string) ([]Route, error) { return parse(labels, skipUnknown) }

// LenientOf is Of, but skips unknown options.
func LenientOf(labels map[string]string) []Route {
	routes, _ := ParseLenient(labels)
	return routes
}

// LenientOfSpec is OfSpec, but skips unknown options.
func LenientOfSpec(spec *swarm.ServiceSpec) []Route { return withPorts(LenientOf(spec.Labels), spec) }
