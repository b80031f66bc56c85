package certificate

import (
	"slices"
	"time"

	"skein/manager/api/route"
)

// UsesHTTPS reports whether the address of a route begins with https.
func UsesHTTPS(r route.Route, certificates []Status, now time.Time) bool {
	switch r.HTTPS {
	case route.HTTPSAlways:
		return true
	case route.HTTPSOff:
		return false
	}
	return slices.ContainsFunc(certificates, func(c Status) bool {
		covers := slices.Contains(c.Hosts, r.Host) || slices.Contains(c.Hosts, route.Wildcard(r.Host))
		return covers && c.NotAfter.After(now)
	})
}
