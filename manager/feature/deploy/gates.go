package deploy

import (
	"slices"

	"skein/manager/api/protection"
)

// This file orders the steps of a deploy that hands a password or an allowlist from one service to another.

// handOverGates has a service that gives up a protected route wait for those that protect its host afterwards. Otherwise the routes of
// other services would be open in between. It returns a text for each handover that hooks or depends_on rule out.
func handOverGates(rec *record, before, target revision) (gaps []string) {
	remaining := protection.RoutesOf(target.allSpecs()...)
	for _, was := range protection.RoutesOf(before.allSpecs()...) {
		giver := rec.step(was.Service)
		stays := slices.ContainsFunc(remaining.At(was.Address), func(r *protection.Route) bool { return r.Service == was.Service && r.Gated() })
		if giver == nil || stays || !was.Gated() {
			continue
		}
		for _, is := range remaining {
			taker := rec.step(is.Service)
			if taker == nil || taker == giver || taker.Action == "" || !is.Gated() || !was.Overlaps(is.Address) {
				continue
			}
			switch {
			case taker.Phase > giver.Phase || rec.waitsFor(taker, giver.Name, map[string]bool{}):
				gaps = append(gaps, "service "+giver.Name+" gives up the protected route "+was.String()+" before "+taker.Name+
					" takes it over, so other routes of that host may be open in between: deploy it on both services first")
			case giver.After[taker.Name] == "":
				giver.After[taker.Name] = written
			}
		}
	}
	return gaps
}

// waitsFor reports whether a step waits for a service, directly or through others.
func (r *record) waitsFor(st *step, service string, seen map[string]bool) bool {
	seen[st.Name] = true
	for name := range st.After {
		if name == service || !seen[name] && r.waitsFor(r.step(name), service, seen) {
			return true
		}
	}
	return false
}
