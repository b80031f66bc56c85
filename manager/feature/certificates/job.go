package certificates

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/manager/store/routestate"
	"skein/runtime/shellquote"
)

const (
	attemptTimeout = 15 * time.Minute
	// maxOrderFailures ends an order that the CA neither finishes nor refuses.
	maxOrderFailures = 5
)

// errNotStored ends an attempt without counting against the host.
var errNotStored = errors.New("not stored")

// job carries out one action on its copy of a host's record.
type job struct {
	*keeper
	host
	settings store.Document[account]
	action   action
	ca       *client
	places   places        // of which it has one
	poll     time.Duration // the next pause
}

// run returns an error only if it could not store the outcome.
func (j *job) run(ctx context.Context) (err error) {
	switch j.action {
	case abandon:
		return j.save(ctx, j.endOrder(ctx))
	case discard:
		return j.discard(ctx)
	}
	if j.ca, err = j.connect(j.settings.Value); err != nil {
		return err
	}
	defer j.ca.close()
	if j.action == checkWindow {
		return j.checkWindow(ctx)
	}
	attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	if err = j.obtain(attempt); err == nil || ctx.Err() != nil || errors.Is(err, errNotStored) {
		return err
	}
	if errors.Is(err, route.ErrDomainRefused) {
		return j.forget(ctx, j.decided("removed: service %s does not want the domain any more", j.service.Name))
	}
	return j.fail(ctx, err)
}

// save stores the record together with the changes, unless someone else has changed it.
func (j *job) save(ctx context.Context, changes ...*api.Change) error {
	if err := j.commit(ctx, append(changes, records.Expect(j.name, j.version), records.Put(j.name, j.record))...); err != nil {
		return fmt.Errorf("%w: %w", errNotStored, err)
	}
	// Without the new version the job could store nothing more, so it must not go on to ask the CA.
	if err := j.Store.View(func(tx store.ReadTx) { j.version = records.Get(tx, j.name).Version }); err != nil {
		return fmt.Errorf("%w: %w", errNotStored, err)
	}
	return nil
}

func (j *job) decided(format string, args ...any) *api.Change {
	d := api.Decision{Time: time.Now(), Action: "certificate", Reason: fmt.Sprintf(format, args...)}
	if j.service != nil {
		d = decision.About(j.service, d.Time, d.Action, d.Reason)
	}
	d.Object = j.name
	return decision.Record(d)
}

// endOrder forgets the order, and returns the change that withdraws its answer.
func (j *job) endOrder(ctx context.Context) *api.Change {
	j.withdrawTXT(ctx)
	j.Order = nil
	return routestate.Challenges.Delete(j.name)
}

// fail remembers a failure. The order stays if it can still succeed.
func (j *job) fail(ctx context.Context, cause error) error {
	var changes []*api.Change
	if j.Order != nil {
		j.Order.Failures++
		if refused(cause) || errors.As(cause, &orderError{}) || j.Order.Failures >= maxOrderFailures {
			changes = append(changes, j.endOrder(ctx))
		}
	}

	now := time.Now().UTC()
	j.Failure = j.Failure.under(j.settings)
	j.Failure.AccountVersion = j.settings.Version
	j.Failure.Reason = explain(cause)
	j.Failure.add(now, j.Issued.NotAfter.Sub(now), j.ca.refusedUntil)

	isRateLimited := isProblem(cause, acme.ProblemTypeRateLimited)
	if isRateLimited && j.Failure.RefusedUntil.IsZero() {
		j.Failure.RefusedUntil = j.Failure.RetryAt // the CA has not said for how long
	}
	if isRateLimited && !j.hasCertificate() && !j.Domain && !route.IsWildcard(j.name) {
		j.Failure.Reason += fmt.Sprintf(": if the limit is that of the domain, an admin covers its hosts with: skein certificate order %s", shellquote.Word(route.Wildcard(j.name)))
	}

	event := j.decided("attempt %d failed, the next is in %s: %s", j.Failure.Count, j.Failure.RetryAt.Sub(now).Round(time.Second), j.Failure.Reason)
	return j.save(ctx, append(changes, event)...)
}

func (j *job) discard(ctx context.Context) error {
	switch now := time.Now(); {
	case !j.hasCertificate() && j.Failure.Count == 0:
		return j.forget(ctx)
	case j.covered(now):
		return j.forget(ctx, owned.Expect(j.own.Name, j.own.Version), j.decided("removed: the own certificate %s covers the host", j.own.Name))
	case j.underWildcard(j.settings, now):
		return j.forget(ctx, records.Expect(j.wildcard.name, j.wildcard.version), j.decided("removed: the certificate %s covers the host", j.wildcard.name))
	case j.wanted():
		return j.forget(ctx, j.decided("removed: %d attempts failed; the next client of the domain begins anew", j.Failure.Count))
	case j.hasCertificate():
		return j.forget(ctx, j.decided("removed: it has expired and no route has the host"))
	}
	return j.forget(ctx)
}

// forget removes the host's certificate and record, together with the changes. An admin's order for a wildcard stays.
func (j *job) forget(ctx context.Context, changes ...*api.Change) error {
	rest := records.Delete(j.name)
	if j.Shared {
		rest = records.Put(j.name, record{Shared: true})
	}
	return j.commit(ctx, append(changes, records.Expect(j.name, j.version), rest, routestate.Certificates.Delete(acmePrefix+j.name))...)
}

// served returns the certificate that the nodes have for the host.
func (j *job) served() (*x509.Certificate, error) {
	var chain []byte
	if err := j.Store.View(func(tx store.ReadTx) { chain = routestate.Certificates.Get(tx, acmePrefix+j.name).Value.Chain }); err != nil {
		return nil, err
	}
	var b bundle
	if err := b.read(chain); err != nil {
		return nil, err
	}
	return b.certs[0], nil
}

func (j *job) checkWindow(ctx context.Context) error {
	leaf, err := j.served()
	if err != nil {
		return err
	}
	info, err := j.ca.GetRenewalInfo(ctx, leaf)
	if err != nil && !errors.Is(err, acme.ErrUnsupported) {
		j.Log.Warn("the CA does not say when to renew", "host", j.name, "error", explain(err))
	}
	j.Issued.schedule(info, time.Now().UTC())
	return j.save(ctx)
}
