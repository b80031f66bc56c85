package control

import (
	"strings"

	"skein/manager/api/route"
	"skein/runtime/errkind"
)

// validateRouteLimits comes before the limits of labels in general. Many routes exceed those too, and their errors would not say so.
func validateRouteLimits(a at, labels map[string]string) error {
	listed := labels[route.Label] + "," + labels[route.Label+".host"]
	count := len(strings.FieldsFunc(listed, func(r rune) bool { return r == ',' }))

	numbered := map[int]bool{}
	for key := range labels {
		if !route.IsLabel(key) {
			continue
		}
		if number, _ := route.SplitLabel(key); number >= 0 {
			numbered[number] = true
		}
	}
	count += len(numbered)

	switch {
	case count > route.MaxRoutes:
		return errkind.Invalid("invalid %s: it has %d routes, but a service can have at most %d: use a wildcard host, or split the service",
			a.object, count, route.MaxRoutes)
	case len(route.Label)+len(labels[route.Label]) > maxLabelLength:
		return errkind.Invalid(`invalid %s: its list of routes has more than %d bytes: write each route as "- host: NAME", or as a label %s`,
			a.object, maxLabelLength, route.Label+".N")
	}
	return nil
}
