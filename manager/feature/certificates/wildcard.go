package certificates

import (
	"context"
	"strings"
	"time"

	"skein/manager/api/certificate"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// Hosts wait for the first certificate of their wildcard through its first, short pauses.
const (
	wildcardFailures = 3
	wildcardPause    = 2 * time.Minute
)

// current reports whether the host has a certificate from the CA that is set.
func (h host) current(a store.Document[account]) bool {
	return h.hasCertificate() && h.Issued.Directory == a.Value.Directory
}

// underWildcard reports whether nothing is ordered for the host, since an ordered wildcard serves it or is about to. CAs limit the
// certificates of a domain.
func (h host) underWildcard(a store.Document[account], now time.Time) bool {
	w := h.wildcard
	switch {
	case w == nil:
		return false
	case w.current(a):
		return now.Before(nearEnd(w.Issued.Details)) && (a.Value.Enabled || !h.hasCertificate())
	}
	f := w.Failure.under(a)
	return a.Value.Enabled && !h.current(a) && f.Count < wildcardFailures && f.RetryAt.Sub(now) < wildcardPause
}

// orderWildcard has a wildcard ordered and renewed without a route, until an admin removes it.
func (k *keeper) orderWildcard(ctx context.Context, r feature.Request) (certificate.Status, error) {
	r.Ref = strings.ToLower(strings.TrimSuffix(r.Ref, "."))
	if !route.IsWildcard(r.Ref) {
		return certificate.Status{}, errkind.Invalid("invalid wildcard %.300q: want one like '*.example.com'; other hosts get their certificate by a route", r.Ref)
	}
	_, err := k.Store.Update(ctx, func(tx store.WriteTx) error {
		doc, a := records.Get(tx, r.Ref), accounts.Get(tx, accountName)
		trial := job{keeper: k, host: host{name: r.Ref}, settings: a}
		switch {
		case !a.Value.Enabled:
			return errkind.Conflict("ACME is off: %s", adviceEnable)
		case len(trial.challengeTypes()) == 0:
			return errkind.Conflict("order %s: %v", r.Ref, errNoChallenge)
		case doc.Version == 0 && isFull(readHosts(tx)):
			return errkind.Conflict("order %s: %s", r.Ref, adviceFull)
		case doc.Value.Shared && doc.Value.Failure.RetryAt.Before(time.Now()): // an attempt may be under way
			return nil
		}
		doc.Value.Shared, doc.Value.Failure.RetryAt = true, time.Time{}
		tx.Add(records.Expect(r.Ref, doc.Version))
		tx.Add(records.Put(r.Ref, doc.Value))
		return nil
	})
	if err != nil {
		return certificate.Status{}, err
	}
	return k.inspect(ctx, r)
}
