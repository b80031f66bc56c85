package certificates

import (
	"context"
	"errors"
	"fmt"
	"time"

	"skein/manager/api"
	"skein/manager/api/certificate"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/runtime/backoff"
	"skein/runtime/instant"
)

// Strangers choose the names of customers' domains, and an app may agree to all. These bounds leave room for the hosts of other routes.
const (
	maxDomains        = 2000
	maxNewDomains     = 100 // of them without a valid certificate
	maxDomainFailures = 5   // after which one of those is forgotten
	// Orders for those come in a burst, then one at a time: 200 in three hours, of the 300 that Let's Encrypt allows an account.
	domainBurst = 20
	domainGap   = time.Minute
)

// isNewDomain reports whether the host is a customer's domain without a valid certificate.
func (h host) isNewDomain(now time.Time) bool { return h.Domain && now.After(h.Issued.NotAfter) }

// isRationed reports whether the host's next order would be one that a stranger has caused, and that no admin has asked for.
func (h host) isRationed(now time.Time) bool {
	return h.isNewDomain(now) && h.Order == nil && !h.Requested
}

// noRoom says why no further domain is taken; nothing if one is.
func noRoom(hosts []host, now time.Time) string {
	switch {
	case count(hosts, func(h host) bool { return h.Domain }) >= maxDomains:
		return fmt.Sprintf("there are %d customers' domains, which is the limit: remove some with: skein certificate rm", maxDomains)
	case count(hosts, func(h host) bool { return h.isNewDomain(now) }) >= maxNewDomains:
		return fmt.Sprintf("%d customers' domains wait for a certificate, so further ones are turned away: check that the app refuses unknown domains", maxNewDomains)
	}
	return ""
}

// catchAllStatus has a row if there is a route for any host whose new domains get no certificate.
func catchAllStatus(tx store.ReadTx, hosts []host, a account, now time.Time) []certificate.Status {
	c := routestate.FindCatchAll(tx)
	s := certificate.Status{Name: route.AnyHost, Source: certificate.SourceACME, State: certificate.Failed, Reason: noRoom(hosts, now)}
	if !a.Enabled {
		s.State, s.Reason = certificate.Missing, "ACME is off: "+adviceEnable
	}
	if !c.Asks() || s.Reason == "" {
		return nil
	}
	s.Stack = c.Service.Spec.Labels[api.StackLabel]
	return []certificate.Status{s}
}

// admit gives a record to each domain that nodes name, until ctx is done.
func (k *keeper) admit(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case name := <-k.nodes.Agreed():
			var known bool
			err := k.Store.View(func(tx store.ReadTx) { known = records.Get(tx, name).Value.Domain })
			if known {
				continue
			}
			if err == nil {
				err = k.admitDomain(ctx, name)
			}
			if err != nil && ctx.Err() == nil {
				k.Log.Debug("a domain is not taken", "host", name, "error", err)
			}
			_ = backoff.Sleep(ctx, passPause) // it has read all hosts, and asked the app
		}
	}
}

// admitDomain asks the app itself: a node's word is not enough for a key that all nodes get.
func (k *keeper) admitDomain(ctx context.Context, name string) error {
	var doc store.Document[record]
	var wanted bool
	err := k.Store.View(func(tx store.ReadTx) {
		c := routestate.FindCatchAll(tx)
		doc = records.Get(tx, name)
		isCaught := c.Asks() && c.Gets(name)
		wanted = accounts.Get(tx, accountName).Value.Enabled && isCaught && noRoom(readHosts(tx), time.Now()) == ""
	})
	if !wanted {
		return err
	}
	if err := k.cfg.AskApp(ctx, name); err != nil {
		return err
	}
	doc.Value.Domain = true
	return k.commit(ctx, records.Expect(name, doc.Version), records.Put(name, doc.Value))
}

// confirm asks the app before each order for a domain but the first, for which admit has asked.
func (j *job) confirm(ctx context.Context) error {
	if !j.Domain || !j.hasCertificate() && j.Failure.Count == 0 {
		return nil
	}
	err := j.cfg.AskApp(ctx, j.name)
	if err != nil && !errors.Is(err, route.ErrDomainRefused) {
		return fmt.Errorf("service %s does not say whether it still wants the domain: %w", j.service.Name, err)
	}
	return err
}

// budget is the time from which the next order that a handshake has caused may begin. A new leader begins with a full one.
type budget struct{ from time.Time }

func (b *budget) spend(now time.Time) {
	b.from = instant.Latest(b.from, now.Add(-(domainBurst-1)*domainGap)).Add(domainGap)
}
