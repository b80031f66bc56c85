package certificates

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/certificate"
	"skein/manager/feature/certificates/acmetest"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/manager/store/storetest"
)

// TestLeaderEnds ends the leader at each request of an order, before and after the CA has carried it out.
func TestLeaderEnds(t *testing.T) {
	t.Parallel()
	for challenge, name := range map[string]string{"http-01": shop, "tls-alpn-01": shop, "dns-01": "*.example.test"} {
		t.Run(challenge, func(t *testing.T) {
			w := newWorld(t, false)
			w.enable(challenge)
			w.route(name)
			old := w.issued(name, 1)
			w.stop()
			w.renew(name)
			for _, step := range []struct {
				path   string
				served bool
			}{
				{acmetest.Order, true}, {acmetest.Authorization, true}, {acmetest.Challenge, false}, {acmetest.Challenge, true},
				{acmetest.Finalize, false}, {acmetest.Finalize, true}, {acmetest.Certificate, true},
			} {
				stop := make(chan func(), 1)
				ended := w.ca.Once(step.path, step.served, func() { (<-stop)() })
				w.restart()
				stop <- w.stop
				select {
				case <-ended:
				case <-time.After(patience):
					t.Fatalf("the order does not get to %+v", step)
				}
				if !w.served(name).Equal(old) {
					t.Errorf("at %+v the old certificate is not served", step)
				}
			}
			w.restart()
			if bytes.Equal(w.issued(name, 2).RawSubjectPublicKeyInfo, old.RawSubjectPublicKeyInfo) {
				t.Error("the renewed certificate has the old key")
			}
		})
	}
}

func TestRenewalFollowsTheCA(t *testing.T) {
	w := newWorld(t, false)
	var frozen *api.ClusterRecord // which stops no renewal
	w.store.View(func(tx store.ReadTx) { frozen = proto.CloneOf(tx.Cluster()) })
	frozen.SpecJson = []byte(`{"Labels":{"skein.freeze":"on"}}`)
	storetest.Commit(t, w.store, &api.Change{Kind: &api.Change_PutCluster{PutCluster: frozen}})
	w.route(shop)
	w.enable()
	old := w.issued(shop, 1)
	const window = `{"suggestedWindow":{"start":"2020-01-01T00:00:00Z","end":"2020-01-02T00:00:00Z"}}` // as after a revocation
	w.check(w.ca.DB.SetARIResponse(old.SerialNumber, window))
	var r record
	w.store.View(func(tx store.ReadTx) { r = records.Get(tx, shop).Value })
	r.Issued.At, r.Issued.CheckAt = r.Issued.At.Add(-7*time.Hour), r.Issued.CheckAt.Add(-7*time.Hour)
	storetest.Commit(t, w.store, records.Put(shop, r))
	w.decided("ordered: the CA suggests renewal between 2020-01-01")
	if o := w.ca.DB.GetOrdersByAccountID(w.ca.DB.GetCertificateByDER(w.issued(shop, 2).Raw).AccountID); o[1].Replaces == "" {
		t.Error("the order does not name the certificate that it replaces")
	}
}

func TestFailedChallenge(t *testing.T) {
	w := newWorld(t, false)
	w.httpDown.Store(true)
	w.enable()
	w.route(shop)
	w.decided("attempt 1 failed", "http-01: the CA says: ", "port 80")
	w.issued(shop, 2)
	w.renew(shop)
	w.issued(shop, 3) // begins with the type that worked
}

func TestRateLimitIsRemembered(t *testing.T) {
	w := newWorld(t, false)
	w.enable()
	w.ca.Intercept(func(rw http.ResponseWriter, r *http.Request, next http.Handler) {
		if !strings.HasPrefix(r.URL.Path, acmetest.Finalize) {
			next.ServeHTTP(rw, r)
			return
		}
		rw.Header().Set("Content-Type", "application/problem+json")
		rw.Header().Set("Retry-After", "86400")
		rw.WriteHeader(http.StatusTooManyRequests)
		fmt.Fprint(rw, `{"type":"urn:ietf:params:acme:error:rateLimited","detail":"too\u001b\nmany"}`)
	})
	w.route(shop)
	w.await(shop, certificate.Failed)
	w.restart()
	if s := w.await(shop, certificate.Failed); !strings.HasPrefix(s.Reason, "the CA says: too many (rateLimited): ") ||
		!strings.HasSuffix(s.Reason, "skein certificate order '*.example.test'") || time.Until(s.NextAttempt) < 23*time.Hour {
		t.Errorf("got %+v", s)
	}
	w.ca.Intercept(nil)
	w.renew(shop)
	w.issued(shop, 1)
}

// TestLongRetryAfter has a CA that asks for a day in each answer, and lets no order go on until it has seen more than there are places.
func TestLongRetryAfter(t *testing.T) {
	const hosts = 2 * maxJobs
	w := newWorld(t, false)
	w.enable("dns-01")
	w.ca.Intercept(func(rw http.ResponseWriter, r *http.Request, next http.Handler) {
		answer := httptest.NewRecorder()
		next.ServeHTTP(answer, r)
		maps.Copy(rw.Header(), answer.Header())
		rw.Header().Set("Retry-After", "86400")
		rw.WriteHeader(answer.Code)
		body := answer.Body.String()
		if strings.HasPrefix(r.URL.Path, acmetest.Authorization) && w.ca.Orders() < hosts {
			body = strings.ReplaceAll(body, `"valid"`, `"pending"`)
		}
		fmt.Fprint(rw, body)
	})
	var names []string
	for i := range hosts {
		names = append(names, fmt.Sprintf("h%d.example.test", i))
	}
	w.check(os.Mkdir(w.zone+"/_acme-challenge.bad.example.test.", 0o700)) // its attempt fails, after an answer that is no refusal
	w.route(append(names, "bad.example.test")...)
	if s := w.await("bad.example.test", certificate.Failed); time.Until(s.NextAttempt) > time.Hour {
		t.Errorf("got %+v", s)
	}
	for _, name := range names {
		w.await(name, certificate.Valid)
	}
}

func TestHook(t *testing.T) {
	w := newWorld(t, false)
	hook := w.cfg.DNSHook
	w.cfg.DNSHook = ""
	w.restart()
	w.enable()
	w.route("*.example.test")
	if w.decided("--acme-dns-hook"); w.ca.Orders() != 0 {
		t.Error("a wildcard was ordered without a hook")
	}
	w.check(os.Mkdir(w.zone+"/_acme-challenge.example.test.", 0o700)) // the hook cannot write the record
	w.cfg.DNSHook = hook
	w.restart()
	w.enable()
	w.decided("the DNS hook failed (exit status")
	w.route()
	w.until("the end of the order", func(tx store.ReadTx) bool { return records.Get(tx, "*.example.test").Value.Order == nil })

	wantError(t, Config{DNSHook: "hook"}.Check(), "absolute")
	wantError(t, Config{DNSHook: hook + "x"}.Check(), "no such file")
	for _, path := range []string{w.zone, hook} {
		w.check(os.Chmod(path, 0o770))
		wantError(t, w.cfg.Check(), "other users than root can change "+path+":")
	}
}

func TestAccount(t *testing.T) {
	w := newWorld(t, true)
	w.check(w.ca.DB.AddExternalAccountKeyByID("id", strings.Repeat("-_", 21)+"A"))
	w.route(shop)
	good := w.request()
	good.EABKeyID, good.EABKey, good.Profile = "id", strings.Repeat("+/", 21)+"A=\r\n", "default"
	type request = certificate.ACMERequest
	for want, change := range map[string]func(*request){
		"want https://":          func(r *request) { r.Directory = strings.Replace(r.Directory, "https", "http", 1) },
		"with --ca-root":         func(r *request) { r.Root = nil },
		"holds a private key":    func(r *request) { r.Root = must(newKey()) },
		"terms (data:text/plain": func(r *request) { r.AcceptTerms = false },
		"wants an external":      func(r *request) { r.EABKeyID, r.EABKey = "", "" },
		"needs both":             func(r *request) { r.EABKey = "" },
		"the CA says":            func(r *request) { r.EABKeyID = "other" },
		`offers ["default"]`:     func(r *request) { r.Profile = "short" },
		"invalid email":          func(r *request) { r.Email = "ops" },
		"invalid challenge":      func(r *request) { r.Challenges = []string{"http"} },
	} {
		r := good
		change(&r)
		wantError(t, w.ask("POST /skein/acme", "", r), want)
	}
	wantError(t, w.ask("POST /skein/certificates/{id}/renew", shop, nil), "ACME is off")
	if w.await(shop, certificate.Missing); w.ca.Orders() != 0 {
		t.Error("ordered without an account")
	}
	w.check(w.ask("POST /skein/acme", "", good))
	w.issued(shop, 1)
	for _, pattern := range []string{"GET /skein/acme", "GET /skein/certificates", "GET /skein/certificates/{id}", "DELETE /skein/acme"} {
		w.check(w.ask(pattern, shop, nil))
	}
	w.enable() // needs no binding: the account is kept
	again := w.request()
	again.Email = "ops@example.test"
	w.check(w.ask("POST /skein/acme", "", again))
	wantError(t, w.ask("DELETE /skein/certificates/{id}", shop, nil), "service web has a route")
	w.route()
	w.await(shop, certificate.Unused)
	w.route(shop)
	w.issued(shop, 1)
	w.route()
	w.check(w.ask("DELETE /skein/certificates/{id}", shop, nil))
	w.until("the removal", func(tx store.ReadTx) bool { return len(routestate.Certificates.Names(tx, "")) == 0 })
}

func TestOwnCertificateTakesThePlace(t *testing.T) {
	w := newWorld(t, false)
	w.enable()
	w.route(shop)
	w.issued(shop, 1)
	add := func(change func(*x509.Certificate)) {
		w.check(w.ask("POST /skein/certificates", "", certificate.AddRequest{Files: files(makeChain(change))}))
	}
	add(nil)
	w.decided("the own certificate *.example.test covers")
	wantError(t, w.ask("POST /skein/certificates/{id}/renew", shop, nil), "has an own certificate")
	add(func(c *x509.Certificate) { c.NotBefore = c.NotBefore.AddDate(-1, 0, 0) })
	w.await("*.example.test", certificate.Expiring)
	w.issued(shop, 2)
	w.check(w.ask("DELETE /skein/certificates/{id}", "*.example.test", nil))
	wantError(t, w.ask("DELETE /skein/certificates/{id}", "*.example.test", nil), "not found")
}

func TestCANamesAnotherInternalHost(t *testing.T) {
	w := newWorld(t, false)
	other := httptest.NewTLSServer(nil)
	defer other.Close()
	w.ca.Intercept(func(rw http.ResponseWriter, r *http.Request, _ http.Handler) {
		http.Redirect(rw, r, other.URL, http.StatusFound)
	})
	wantError(t, w.ask("POST /skein/acme", "", w.request()), "is an internal address")
}

// TestKeepPrivate asks the check alone; nothing is dialled.
func TestKeepPrivate(t *testing.T) {
	var d net.Dialer
	keepPrivate(&d)
	for address, ok := range map[string]bool{"127.0.0.1:1": true, "198.18.3.1:1": true, "[fd00::1]:1": true, "203.0.113.1:1": false, "[2001:db8::1]:1": false} {
		if err := d.Control("tcp", address, nil); (err == nil) != ok {
			t.Errorf("%s: %v", address, err)
		}
	}
}
