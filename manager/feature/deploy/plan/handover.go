package plan

import (
	"slices"

	"skein/manager/api/protection"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
)

// This file orders the steps of a deploy that hands a password or an allowlist from one service to another.

// handOverGates has a service that gives up a protected route wait for those that protect its host afterwards. Otherwise the routes of
// other services would be open in between. It returns the handovers that hooks or depends_on rule out.
func handOverGates(rec *ledger.Record, before, target ledger.Revision) (gaps []review.Gap) {
	remaining := protection.RoutesOf(target.AllSpecs()...)
	former := protection.RoutesOf(before.AllSpecs()...)
	for _, was := range former {
		giver := rec.Step(was.Service)
		stays := slices.ContainsFunc(remaining.At(was.Address), func(r *protection.Route) bool { return r.Service == was.Service && r.Gated() })
		if giver == nil || stays || !was.Gated() {
			continue
		}
		for _, is := range remaining {
			taker := rec.Step(is.Service)
			if taker == nil || taker == giver || taker.Action == "" || !is.Gated() || !was.Overlaps(is.Address) {
				continue
			}
			switch {
			case taker.Phase > giver.Phase || waitsFor(rec, taker, giver.Name, map[string]bool{}):
				if !hasOpenRoute(former, was.Address, giver.Name) && !hasOpenRoute(remaining, was.Address, taker.Name) {
					continue // Nothing serves the address in between, as when a service is renamed.
				}
				gaps = append(gaps, review.Gap{Route: was, Giver: giver.Name, Taker: taker.Name})
			case giver.After[taker.Name] == "":
				giver.After[taker.Name] = ledger.WhenWritten
			}
		}
	}
	return gaps
}

// hasOpenRoute reports whether a route without protection of its own overlaps an address. Those of one service do not count.
func hasOpenRoute(routes protection.Routes, at protection.Address, except string) bool {
	return slices.ContainsFunc(routes, func(r *protection.Route) bool { return r.Service != except && !r.Gated() && r.Overlaps(at) })
}

// waitsFor reports whether a step waits for a service, directly or through others.
func waitsFor(r *ledger.Record, st *ledger.Step, service string, seen map[string]bool) bool {
	seen[st.Name] = true
	for name := range st.After {
		if name == service || !seen[name] && waitsFor(r, r.Step(name), service, seen) {
			return true
		}
	}
	return false
}
