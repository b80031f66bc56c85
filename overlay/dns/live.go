package dns

import (
	"net/netip"
	"slices"
)

// Source answers for a zone whose names are kept elsewhere. Its functions must be safe for concurrent use.
type Source struct {
	// Lookup finds a canonical name.
	Lookup func(name string) (Record, bool)
	// Reverse returns the name of an address without the zone's, or "". It is nil for a zone without reverse names.
	Reverse func(netip.Addr) (name string, stable bool)
}

// NewLiveZone makes a zone that asks source at each query. Nothing may be added to it.
func NewLiveZone(name string, source Source, subnets ...netip.Prefix) *Zone {
	z := NewZone(name, subnets...)
	z.source = source
	return z
}

// CanonicalNames returns names as a Source is asked for them, each once.
func CanonicalNames(names []string) []string {
	out := make([]string, 0, len(names))
	for _, name := range names {
		if name = canonical(name); name != "" && !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out
}
