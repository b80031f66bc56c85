package certificates

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"skein/manager/api/certificate"
	"skein/manager/store/routestate"
)

// orderError is a failure after which only a new order helps.
type orderError struct{ error }

// obtain takes the host's order from whatever state the CA reports to a stored certificate.
func (j *job) obtain(ctx context.Context) error {
	if j.Order == nil || j.Order.URL == "" {
		if err := j.place(ctx); err != nil {
			return err
		}
	}
	for last := ""; ; {
		o, err := j.ca.GetOrder(ctx, j.ca.account, acme.Order{Location: j.Order.URL})
		if o.Status != last {
			j.poll = firstPoll
		}
		switch {
		case err != nil:
		case o.Status == last, o.Status == acme.StatusProcessing:
			err = j.pause(ctx)
		case o.Status == acme.StatusPending:
			err = j.authorize(ctx, o)
		case o.Status == acme.StatusReady:
			err = j.finalize(ctx, o)
		case o.Status == acme.StatusValid:
			return j.download(ctx, o)
		default:
			return j.whyInvalid(ctx, o)
		}
		if err != nil {
			return err
		}
		last = o.Status
	}
}

// place makes a new order. It writes first: a manager that cannot store the order's URL must not order.
func (j *job) place(ctx context.Context) error {
	if len(j.challengeTypes()) == 0 {
		return errNoChallenge
	}
	if err := j.confirm(ctx); err != nil {
		return err
	}
	key, err := newKey()
	if err != nil {
		return err
	}
	j.Order = &order{Account: j.settings.Value.Account, Key: key}
	if err := j.save(ctx, accounts.Expect(accountName, j.settings.Version)); err != nil {
		return err
	}
	want := acme.Order{Identifiers: []acme.Identifier{{Type: "dns", Value: j.name}}, Profile: j.settings.Value.Profile}
	if leaf, err := j.served(); err == nil && j.Issued.Account == j.Order.Account && !j.Issued.WindowEnd.IsZero() {
		want.Replaces, _ = acme.ARIUniqueIdentifier(leaf) // optional: it frees the order from rate limits
	}
	o, err := j.ca.NewOrder(ctx, j.ca.account, want)
	if want.Replaces != "" && (refused(err) || isProblem(err, acme.ProblemTypeServerInternal)) {
		want.Replaces = "" // it was replaced already, as after the restore of a backup, or the CA has forgotten it
		o, err = j.ca.NewOrder(ctx, j.ca.account, want)
	}
	if err != nil {
		return err
	}
	j.Order.URL = o.Location
	return j.save(ctx, j.decided("ordered: %s", j.cause()))
}

func (j *job) cause() string {
	switch {
	case j.Failure.Early.isUnderWay():
		return "the host has visitors, and no valid certificate"
	case j.Requested:
		return "an admin asked for it"
	case !j.hasCertificate() && j.own.Version != 0:
		return fmt.Sprintf("the own certificate %s ends at %s", j.own.Name, stamp(j.own.Value.NotAfter))
	case !j.hasCertificate() && j.Shared:
		return "an admin ordered the wildcard"
	case !j.hasCertificate() && j.Domain:
		return "a client named the domain, and the app agreed"
	case !j.hasCertificate():
		return "a route has the host, and there is no certificate"
	case j.Issued.Directory != j.settings.Value.Directory:
		return "the ACME directory has changed"
	case !j.Issued.WindowEnd.IsZero():
		return fmt.Sprintf("the CA suggests renewal between %s and %s", stamp(j.Issued.WindowStart), stamp(j.Issued.WindowEnd))
	}
	return "the certificate ends at " + stamp(j.Issued.NotAfter)
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func (j *job) whyInvalid(ctx context.Context, o acme.Order) error {
	for _, url := range o.Authorizations {
		if authz, err := j.ca.GetAuthorization(ctx, j.ca.account, url); err == nil && authz.Status == acme.StatusInvalid {
			return j.awaitValidation(ctx, authz)
		}
	}
	if o.Error != nil {
		return orderError{errors.New(explain(*o.Error))}
	}
	return orderError{fmt.Errorf("the CA says that the order is %q", o.Status)}
}

func (j *job) finalize(ctx context.Context, o acme.Order) error {
	key, err := decodeKey(j.Order.Key)
	if err != nil {
		return orderError{err}
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{j.name}}, key)
	if err != nil {
		return orderError{err}
	}
	if o, err = j.ca.FinalizeOrder(ctx, j.ca.account, o, csr); o.Status == acme.StatusProcessing {
		return nil // acmez calls it an error that it may not poll
	}
	return err
}

// download replaces the served certificate and ends the order in one transaction.
func (j *job) download(ctx context.Context, o acme.Order) error {
	chains, err := j.ca.GetCertificateChain(ctx, j.ca.account, o.Certificate)
	if err != nil {
		return err
	}
	now := time.Now().UTC()
	pair, details, err := assemble([]certificate.File{{Name: "chain", Data: chains[0].ChainPEM}, {Name: "key", Data: j.Order.Key}}, now)
	if err == nil && !slices.Contains(details.Hosts, j.name) {
		err = fmt.Errorf("it is for %q", details.Hosts)
	}
	if err != nil { // the order stays: if this machine's clock is wrong, another one would only count against the CA's limits
		return fmt.Errorf("the CA's certificate is unusable: %w", err)
	}
	j.Issued = issued{Details: details, Directory: j.settings.Value.Directory, Account: j.Order.Account, At: now}
	j.Issued.schedule(*cmp.Or(chains[0].RenewalInfo, &acme.RenewalInfo{}), now)
	j.Failure, j.Requested, pair.Domain = failure{}, false, j.Domain
	return j.save(ctx, j.endOrder(ctx), routestate.Certificates.Put(acmePrefix+j.name, pair),
		j.decided("issued by %q, valid until %s, renewal at %s", details.Issuer, stamp(details.NotAfter), stamp(j.Issued.RenewAt)))
}
