package certificates

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/certificate"
	"skein/manager/store"
)

var adviceFull = fmt.Sprintf("ACME serves %d hosts at most: remove unused ones with: skein certificate rm", maxRecords)

// List describes the certificate of each host and each own certificate, by name.
func List(tx store.ReadTx, now time.Time) []certificate.Status {
	list, stacks := []certificate.Status{}, map[string]string{}
	a, hosts := accounts.Get(tx, accountName), readHosts(tx)
	list, full := append(list, catchAllStatus(tx, hosts, a.Value, now)...), isFull(hosts)
	for _, h := range hosts {
		s := h.status(a, now)
		if s.State == certificate.Ordering && full && h.version == 0 {
			s.State, s.Reason = certificate.Failed, adviceFull
		}
		if h.service != nil {
			s.Stack = h.service.Spec.Labels[api.StackLabel]
		}
		if s.Source == certificate.SourceOwn && h.own.Name == h.name {
			stacks[h.name] = s.Stack // one row for both
			continue
		}
		list = append(list, s)
	}
	for _, doc := range owned.List(tx, "") {
		s := ownStatus(doc.Name, doc.Value, now)
		s.Stack = stacks[doc.Name]
		list = append(list, s)
	}
	slices.SortStableFunc(list, func(a, b certificate.Status) int { return strings.Compare(a.Name, b.Name) })
	return list
}

func ownStatus(name string, d certificate.Details, now time.Time) certificate.Status {
	s := certificate.Status{Name: name, Source: certificate.SourceOwn, State: stateByAge(d, now), Details: d}
	if s.State != certificate.Valid {
		s.Reason = "replace it with: skein certificate add"
	}
	return s
}

func stateByAge(d certificate.Details, now time.Time) string {
	switch {
	case now.After(d.NotAfter):
		return certificate.Expired
	case now.After(nearEnd(d)):
		return certificate.Expiring
	}
	return certificate.Valid
}

func (h host) status(a store.Document[account], now time.Time) certificate.Status {
	if h.undecodable != nil {
		return certificate.Status{Name: h.name, Source: certificate.SourceACME, State: certificate.Failed, Reason: h.undecodable.Error()}
	}
	if h.covered(now) || h.own.Version != 0 && h.version == 0 {
		s := ownStatus(h.name, h.own.Value, now)
		s.Hosts, s.Reason = []string{h.name}, "covered by "+h.own.Name
		return s
	}
	if w := h.wildcard; h.wanted() && h.underWildcard(a, now) {
		s := certificate.Status{Name: h.name, Source: certificate.SourceACME, State: certificate.Ordering, Reason: "waits for " + w.name}
		if w.current(a) {
			s.State, s.Reason, s.Details = certificate.Valid, "covered by "+w.name, w.Issued.Details
			s.Hosts = []string{h.name}
		}
		return s
	}
	s := certificate.Status{
		Name: h.name, Source: certificate.SourceACME, State: certificate.Missing, Details: h.Issued.Details, Failures: h.Failure.under(a).Count,
		Shared: h.Shared, Domain: h.Domain,
	}
	if h.hasCertificate() {
		s.State = stateByAge(s.Details, now)
	}
	switch at := h.orderAt(a); {
	case !h.wanted():
		s.State, s.Reason = certificate.Unused, "no route has the host"
	case !a.Value.Enabled:
		s.Reason = "ACME is off: " + adviceEnable
	case at.After(now):
		s.NextAttempt = at
		if s.Failures > 0 {
			s.State, s.Reason = certificate.Failed, h.Failure.Reason
		}
	case h.hasCertificate():
		s.State = certificate.Renewing
	default:
		s.State = certificate.Ordering
	}
	return s
}
