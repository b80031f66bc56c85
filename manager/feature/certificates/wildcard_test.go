package certificates

import (
	"slices"
	"testing"

	"skein/manager/api/certificate"
	"skein/manager/store"
	"skein/manager/store/routestate"
)

const (
	wildcard      = "*.example.test"
	orderPattern  = "POST /skein/certificates/{id}/order"
	removePattern = "DELETE /skein/certificates/{id}"
)

// holds waits until the nodes are given the ordered certificates of these hosts, and no other.
func (w *world) holds(hosts ...string) {
	w.Helper()
	w.until("the certificates", func(tx store.ReadTx) bool {
		return slices.EqualFunc(routestate.Certificates.Names(tx, acmePrefix), hosts, func(name, host string) bool { return name == acmePrefix+host })
	})
}

func TestSharedWildcard(t *testing.T) {
	w := newWorld(t, false)
	wantError(t, w.ask(orderPattern, wildcard, nil), "ACME is off")
	w.enable("http-01")
	wantError(t, w.ask(orderPattern, wildcard, nil), "needs the challenge dns-01")
	for _, name := range []string{shop, "*", "*.", "*.*", "*.*.example.test", "*.a b"} {
		wantError(t, w.ask(orderPattern, name, nil), "invalid wildcard")
	}
	w.enable()
	w.route(shop)
	w.issued(shop, 1)

	w.check(w.ask(orderPattern, "*.Example.test", nil))
	w.route(shop, "a.example.test", "b.example.test")
	w.decided("removed: the certificate *.example.test covers")
	w.holds(wildcard)
	if s := w.await("a.example.test", certificate.Valid); s.Reason != "covered by "+wildcard || s.Stack != "shop" {
		t.Errorf("got %+v", s)
	}
	w.check(w.ask(orderPattern, wildcard, nil))
	w.restart()
	w.issued(wildcard, 2)
	w.renew("a.example.test")
	w.issued(wildcard, 3)

	w.route(shop)
	w.check(w.ask(removePattern, wildcard, nil))
	w.holds(shop)
	w.issued(shop, 4)
}

func TestSharedWildcardOutlastsAnOwnOne(t *testing.T) {
	w := newWorld(t, false)
	w.enable()
	w.check(w.ask(orderPattern, wildcard, nil))
	w.issued(wildcard, 1)
	w.check(w.ask("POST /skein/certificates", "", certificate.AddRequest{Files: files(makeChain(nil))}))
	w.holds()
	w.check(w.ask(removePattern, wildcard, nil)) // the own one
	w.issued(wildcard, 2)
}

func TestWildcardRouteCoversItsHosts(t *testing.T) {
	w := newWorld(t, false)
	w.route(shop, wildcard, "a.example.test")
	w.enable()
	w.await(shop, certificate.Valid)
	w.issued(wildcard, 1)
}
