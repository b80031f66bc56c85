package demand

import (
	"slices"

	"skein/manager/api/route"
)

// Limit is what makes the requests of a service queue at the proxies.
type Limit int

// The kinds of limits.
const (
	NoLimit Limit = iota
	// Written is max-concurrency, on any route.
	Written
	// Learned is the limit for page loads that a proxy sets by itself once a service has collapsed.
	Learned
)

// LimitOf takes a service's labels, and whether its LimitedArrivals have risen lately. Reports have no other sign of a learned limit.
func LimitOf(labels map[string]string, hasLimitedArrivals bool) Limit {
	switch {
	case slices.ContainsFunc(route.Of(labels), func(r route.Route) bool { return r.MaxConcurrency > 0 }):
		return Written
	case hasLimitedArrivals:
		return Learned
	}
	return NoLimit
}

// HasWrittenLimit is LimitOf for callers to whom a learned limit makes no difference.
func HasWrittenLimit(labels map[string]string) bool { return LimitOf(labels, false) == Written }
