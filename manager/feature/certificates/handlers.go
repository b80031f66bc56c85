package certificates

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/certificate"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/runtime/errkind"
)

func notFound(name string) error {
	return errkind.NotFound("certificate %.300q not found: skein certificate ls lists them", name)
}

func (k *keeper) statuses() (list []certificate.Status, _ error) {
	err := k.Store.View(func(tx store.ReadTx) { list = List(tx, time.Now()) })
	return list, err
}

func (k *keeper) list(context.Context, feature.Request) ([]certificate.Status, error) {
	return k.statuses()
}

func (k *keeper) inspect(_ context.Context, r feature.Request) (certificate.Status, error) {
	list, err := k.statuses()
	if err != nil {
		return certificate.Status{}, err
	}
	for _, s := range list {
		if strings.EqualFold(s.Name, r.Ref) {
			return s, nil
		}
	}
	return certificate.Status{}, notFound(r.Ref)
}

func (k *keeper) add(ctx context.Context, _ feature.Request, req certificate.AddRequest) (certificate.Status, error) {
	pair, details, err := assemble(req.Files, time.Now())
	if err != nil {
		return certificate.Status{}, errkind.Invalid("add certificate: %v", err)
	}
	name := strings.ToLower(cmp.Or(req.Name, details.Hosts[0]))
	if ok, _ := regexp.MatchString(`^(\*\.)?[a-z0-9][a-z0-9_.-]{0,252}$`, name); !ok {
		return certificate.Status{}, errkind.Invalid("invalid name %.300q: give a --name of letters, digits, dots, dashes and underscores", name)
	}
	_, err = k.Store.Update(ctx, func(tx store.WriteTx) error {
		if names := owned.Names(tx, ""); len(names) >= maxOwned && !slices.Contains(names, name) {
			return errkind.Conflict("the cluster has %d own certificates, which is the limit: remove one", maxOwned)
		}
		tx.Add(owned.Put(name, details))
		tx.Add(routestate.Certificates.Put(ownPrefix+name, pair))
		return nil
	})
	return ownStatus(name, details, time.Now()), err
}

func findHost(tx store.ReadTx, name string) (host, error) {
	for _, h := range readHosts(tx) {
		if h.name == name {
			return h, nil
		}
	}
	return host{}, notFound(name)
}

func (k *keeper) remove(ctx context.Context, r feature.Request) (struct{}, error) {
	name := strings.ToLower(r.Ref)
	_, err := k.Store.Update(ctx, func(tx store.WriteTx) error {
		if owned.Get(tx, name).Version != 0 {
			tx.Add(owned.Delete(name))
			tx.Add(routestate.Certificates.Delete(ownPrefix + name))
			return nil
		}
		h, err := findHost(tx, name)
		switch {
		case err != nil:
			return err
		case h.Shared && (h.service != nil || h.Order != nil): // a route keeps the certificate; an order is abandoned
			h.Shared = false
			tx.Add(records.Expect(name, h.version))
			tx.Add(records.Put(name, h.record))
			return nil
		case h.page:
			return errkind.Conflict("the web page is served at %s: disable that first, or get a new certificate with: skein certificate renew", name)
		case h.service != nil && !h.Domain:
			return errkind.Conflict("service %s has a route for %s: remove that first, or get a new certificate with: skein certificate renew", h.service.Name, name)
		case h.Order != nil:
			return errkind.Conflict("the order for %s has not ended yet: try again", name)
		}
		tx.Add(records.Expect(name, h.version))
		tx.Add(records.Delete(name))
		tx.Add(routestate.Certificates.Delete(acmePrefix + name))
		return nil
	})
	return struct{}{}, err
}

// renew ends any wait. It leaves an attempt that is under way alone. For a host under a wildcard it renews that, and answers with it.
func (k *keeper) renew(ctx context.Context, r feature.Request) (certificate.Status, error) {
	name, now := strings.ToLower(r.Ref), time.Now()
	var status certificate.Status
	_, err := k.Store.Update(ctx, func(tx store.WriteTx) error {
		a := accounts.Get(tx, accountName)
		h, err := findHost(tx, name)
		if h.underWildcard(a, now) {
			h, name = *h.wildcard, h.wildcard.name
		}
		switch what, at := h.next(a, now); {
		case h.covered(now), err != nil && owned.Get(tx, name).Version != 0:
			return errkind.Conflict("%s has an own certificate: replace it with: skein certificate add", name)
		case err != nil:
			return err
		case !a.Value.Enabled:
			return errkind.Conflict("ACME is off: %s", adviceEnable)
		case !h.wanted():
			return errkind.Conflict("no route has the host %s", name)
		case what != obtain || at.After(now):
			h.Requested, h.Failure.RetryAt = true, time.Time{}
			tx.Add(records.Expect(name, h.version))
			tx.Add(records.Put(name, h.record))
		}
		if status = h.status(a, now); h.service != nil { // read here, since the job may soon remove a customer's domain
			status.Stack = h.service.Spec.Labels[api.StackLabel]
		}
		return nil
	})
	return status, err
}
