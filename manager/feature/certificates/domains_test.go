package certificates

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/certificate"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/manager/store/storetest"
)

// report returns when the leader has dealt with the domains.
func (w *world) report(domains ...string) {
	for _, name := range append(domains, "x.taken.test") {
		w.agreed <- name
	}
}

func (w *world) recorded() (names []string) {
	w.store.View(func(tx store.ReadTx) { names = records.Names(tx, "") })
	return slices.DeleteFunc(names, func(name string) bool { return name == "*.taken.test" })
}

func TestCustomersDomain(t *testing.T) {
	w := newWorld(t, false)
	w.route(route.AnyHost)
	w.await(route.AnyHost, certificate.Missing)
	w.enable("http-01")
	w.route(route.AnyHost, "*.taken.test")
	w.app.Store("x.taken.test", true)
	w.app.Store(shop, true)
	w.report("stranger.test", shop, shop)
	w.issued(shop, 1)
	var marked bool
	w.store.View(func(tx store.ReadTx) { marked = routestate.Certificates.Get(tx, acmePrefix+shop).Value.Domain })
	if s := w.await(shop, certificate.Valid); !s.Domain || s.Stack != "shop" || !marked || w.asked.Load() != 2 || len(w.recorded()) != 1 {
		t.Errorf("got %+v, marked %t, %d questions, records %v", s, marked, w.asked.Load(), w.recorded())
	}

	w.app.Store(shop, errors.New("no ready task"))
	w.renew(shop)
	w.decided("service web does not say whether it still wants the domain: no ready task")
	w.served(shop)
	w.app.Store(shop, true)
	w.renew(shop)
	w.issued(shop, 2)

	w.route()
	w.await(shop, certificate.Unused)
	w.route(route.AnyHost)
	w.app.Store(shop, false)
	w.renew(shop)
	w.decided("removed: service web does not want the domain")
	if w.holds(); len(w.recorded()) != 0 || w.ca.Orders() != 2 {
		t.Errorf("records %v, %d orders", w.recorded(), w.ca.Orders())
	}
}

func domainRecords(n int, r record) (changes []*api.Change) {
	for i := range n {
		changes = append(changes, records.Put(fmt.Sprintf("c%d.test", i), r))
	}
	return changes
}

func TestDomainsAreBounded(t *testing.T) {
	far := time.Now().AddDate(1, 0, 0)
	for want, n := range map[string]int{"wait for a certificate": maxNewDomains, "which is the limit": maxDomains} {
		t.Run(want, func(t *testing.T) {
			w := newWorld(t, false)
			w.enable()
			r := record{Domain: true}
			w.store.View(func(tx store.ReadTx) {
				r.Failure = failure{Count: 1, RetryAt: far, AccountVersion: accounts.Get(tx, accountName).Version}
			})
			if n == maxDomains {
				r.Issued.NotAfter = far
			}
			w.route(route.AnyHost)
			for part := range slices.Chunk(domainRecords(n, r), 100) {
				storetest.Commit(t, w.store, part...)
			}
			w.app.Store("more.test", true)
			w.report("more.test")
			if s := w.await(route.AnyHost, certificate.Failed); !strings.Contains(s.Reason, want) || len(w.recorded()) != n {
				t.Errorf("got %+v and %d records", s, len(w.recorded()))
			}
			w.route(route.AnyHost, shop)
			w.issued(shop, 1)
			w.check(w.ask(removePattern, "c0.test", nil))
			w.report("more.test")
			if !slices.Contains(w.recorded(), "more.test") {
				t.Error("the freed room is not used")
			}
		})
	}
}

func TestOrdersForDomainsAreRationed(t *testing.T) {
	w := newWorld(t, false)
	w.stop()
	w.enable()
	w.route(route.AnyHost, shop)
	storetest.Commit(t, w.store, domainRecords(maxNewDomains, record{Domain: true})...)
	k, s := &keeper{}, &schedule{running: map[string]bool{}, places: newPlaces()}
	k.Store = w.store
	start := func(now time.Time) (names []string, wake time.Time) {
		for {
			due, wake := k.dueJobs(s, now)
			if len(due) == 0 {
				return names, wake
			}
			for _, j := range due {
				names = append(names, j.name)
				s.places.free()
			}
		}
	}
	now := time.Now()
	first, wake := start(now)
	if next, _ := start(wake); len(first) != 1+domainBurst || first[0] != shop || wake.Sub(now) != domainGap || len(next) != 1 {
		t.Errorf("at once %v; after %s %v", first, wake.Sub(now), next)
	}
}
