package certificates

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"skein/manager/api/certificate"
	"skein/manager/api/route"
	"skein/manager/feature/routes"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/runtime/instant"
)

// host is all that decides what happens to the certificate of one name.
type host struct {
	name        string
	service     *store.Service                      // that has a route for it; nil: none
	page        bool                                // the managers serve their web page there
	own         store.Document[certificate.Details] // the own certificate that covers it longest
	wildcard    *host                               // above it, if a certificate is wanted for that
	version     uint64                              // of record
	undecodable error                               // its record: nothing is done for it
	record
}

// readHosts returns the hosts of routes and those that have a record, by name.
func readHosts(tx store.ReadTx) (hosts []host) {
	services := map[string]*store.Service{}
	for _, h := range routes.Hosts(tx) {
		if _, err := netip.ParseAddr(h.Name); err != nil { // clients name no address in the handshake
			services[h.Name] = tx.Service(h.ServiceID)
		}
	}
	page := routestate.Page(tx).Host
	if page != "" {
		services[page] = nil
	}
	names := append(records.Names(tx, ""), sortedKeys(services)...)
	slices.Sort(names)
	own := map[string]store.Document[certificate.Details]{}
	for _, doc := range owned.List(tx, "") {
		for _, name := range doc.Value.Hosts {
			if doc.Value.NotAfter.After(own[name].Value.NotAfter) {
				own[name] = doc
			}
		}
	}
	catchAll, wildcards := routestate.FindCatchAll(tx), map[string]*host{}
	for _, name := range slices.Compact(names) { // a star sorts before all letters and digits
		var doc store.Document[record]
		err := store.Try(func() { doc = records.Get(tx, name) })
		h := host{name: name, service: services[name], page: name == page, own: own[name], version: doc.Version, record: doc.Value, undecodable: err}
		above := route.Wildcard(name)
		h.wildcard = wildcards[above]
		if own[above].Value.NotAfter.After(h.own.Value.NotAfter) {
			h.own = own[above]
		}
		switch {
		case name == above && h.wanted():
			wildcards[name] = new(h)
		case h.service != nil, h.page:
			h.Domain = false // a route has taken it over
		case h.Domain && catchAll.Asks() && catchAll.Gets(name):
			h.service = catchAll.Service
		}
		hosts = append(hosts, h)
	}
	return hosts
}

func count(hosts []host, match func(host) bool) (n int) {
	for _, h := range hosts {
		if match(h) {
			n++
		}
	}
	return n
}

func isFull(hosts []host) bool {
	return count(hosts, func(h host) bool { return h.version != 0 && !h.Domain }) >= maxRecords
}

func (h host) wanted() bool { return h.service != nil || h.page || h.Shared }

func (h host) hasCertificate() bool { return !h.Issued.NotAfter.IsZero() }

// covered reports whether an own certificate serves the host. Near its end ACME takes over.
func (h host) covered(now time.Time) bool { return now.Before(nearEnd(h.own.Value)) }

func nearEnd(d certificate.Details) time.Time {
	return d.NotAfter.Add(-min(d.Lifetime()/10, 14*24*time.Hour))
}

type action int

const (
	nothing     action = iota
	obtain             // begin or continue an order
	checkWindow        // ask the CA when to renew
	abandon            // forget an order
	discard            // forget the host and its certificate
)

// next returns what is to be done for the host, and when.
func (h host) next(a store.Document[account], now time.Time) (action, time.Time) {
	underWildcard := h.underWildcard(a, now)
	wanted := a.Value.Enabled && h.wanted() && !underWildcard
	hasRecord := h.version != 0
	// The record of an admin's wildcard stays without its certificate, so then there is nothing left to discard.
	replacedByOwn := h.covered(now) && (!h.Shared || h.hasCertificate())
	replacedByWildcard := underWildcard && h.wildcard.current(a)
	switch {
	case h.undecodable != nil:
		return nothing, now
	case h.Order != nil && (!wanted || h.covered(now) || h.Order.Account != a.Value.Account):
		return abandon, now
	case hasRecord && (replacedByOwn || replacedByWildcard):
		return discard, now
	case hasRecord && !h.wanted():
		// Until then, a route that comes back finds its certificate and its failures.
		return discard, instant.Latest(h.Issued.NotAfter, h.Failure.RetryAt)
	case h.isRationed(now) && h.Failure.Count >= maxDomainFailures:
		// The next client of the domain begins anew.
		return discard, h.Failure.RetryAt
	case !wanted:
		return nothing, time.Time{}
	}
	at := h.orderAt(a)
	awaitsRenewal := h.hasCertificate() && h.Failure.under(a).Count == 0 && at.After(now)
	if awaitsRenewal && h.Issued.CheckAt.Before(at) {
		return checkWindow, h.Issued.CheckAt
	}
	return obtain, at
}

// orderAt is when to begin or continue an order; zero: at once.
func (h host) orderAt(a store.Document[account]) time.Time {
	at := nearEnd(h.own.Value)
	if h.Order == nil && !h.Requested && h.Issued.Directory == a.Value.Directory {
		at = instant.Latest(at, h.Issued.RenewAt)
	}
	return instant.Latest(at, h.Failure.under(a).RetryAt)
}

// schedule sets the times of the renewal and of the next check, from what the CA suggests (RFC 9773), if anything.
func (i *issued) schedule(info acme.RenewalInfo, now time.Time) {
	life, w := i.NotAfter.Sub(i.At), info.SuggestedWindow
	switch {
	case info.HasWindow() && w.End.After(w.Start):
		if !w.Start.Equal(i.WindowStart) || !w.End.Equal(i.WindowEnd) { // drawing at each check would favour early times
			i.WindowStart, i.WindowEnd, i.RenewAt = w.Start, w.End, w.Start.Add(rand.N(w.End.Sub(w.Start)))
		}
	case i.RenewAt.IsZero():
		i.RenewAt = i.NotAfter.Add(-life/3 - rand.N(life/30+1))
	}
	// Whatever the CA says, leave time for failures, and do not order in a loop.
	i.RenewAt = instant.Latest(instant.Earliest(i.RenewAt, i.NotAfter.Add(-life/6)), i.At.Add(min(life/3, time.Hour)))
	wait := 6 * time.Hour
	if info.RetryAfter != nil {
		wait = min(max(info.RetryAfter.Sub(now), time.Minute), 24*time.Hour)
	}
	i.CheckAt = now.Add(wait)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
