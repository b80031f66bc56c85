package certificates

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/certificate"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/feature/certificates/acmetest"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/manager/store/routestate"
	"skein/manager/store/storetest"
)

const (
	shop     = "shop.example.test"
	patience = time.Minute
)

// world is a store, a leader, a CA and a node that has an answer only once it was delivered.
type world struct {
	*testing.T
	store    *store.Store
	ca       *acmetest.CA
	cfg      Config
	zone     string
	feature  feature.Feature
	stop     func()
	answer   atomic.Pointer[route.Challenge]
	httpDown atomic.Bool
	agreed   chan string
	app      sync.Map // its answer by domain: true, false or an error
	asked    atomic.Int64

	visited   chan string
	elsewhere atomic.Bool // DNS leads the CA to another server, which has no answer
}

func newWorld(t *testing.T, needBinding bool) *world {
	w := newInternet(t, needBinding)
	w.startCluster(t)
	return w
}

// newInternet starts the CA, and the ports at which it validates.
func newInternet(t *testing.T, needBinding bool) *world {
	t.Parallel()
	w := &world{T: t, zone: t.TempDir()}
	w.cfg.AskApp = w.askApp
	w.answer.Store(&route.Challenge{})
	plain := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if a := w.answer.Load(); !w.httpDown.Load() && r.URL.Path == "/.well-known/acme-challenge/"+a.Token {
			fmt.Fprint(rw, a.KeyAuth)
		}
	}))
	t.Cleanup(plain.Close)
	secure := httptest.NewUnstartedServer(nil)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.TLS = &tls.Config{NextProtos: []string{"acme-tls/1"}, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		a := w.answer.Load()
		pair, err := tls.X509KeyPair(a.Chain, a.Key)
		return &pair, err
	}}
	secure.StartTLS()
	t.Cleanup(secure.Close)
	port := func(s *httptest.Server) int { return s.Listener.Addr().(*net.TCPAddr).Port }
	loopback := netip.MustParseAddr("127.0.0.1")
	w.ca = must(acmetest.Start(acmetest.Config{
		Listen: loopback, Target: loopback, HTTPPort: port(plain), TLSPort: port(secure), Zone: w.zone, NeedBinding: needBinding,
	}))
	t.Cleanup(w.ca.Close)
	w.check(os.Chmod(w.zone, 0o700))
	w.cfg.DNSHook = must(acmetest.WriteHook(w.zone))
	return w
}

// startCluster may be called in a synctest bubble.
func (w *world) startCluster(t *testing.T) {
	w.T = t
	w.store = storetest.NewCluster(t, nil)
	w.agreed = make(chan string)
	w.visited = make(chan string)

	w.lead()
	t.Cleanup(func() { w.stop() })
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (w *world) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) Delivered(context.Context) error {
	if w.elsewhere.Load() {
		return nil
	}
	w.store.View(func(tx store.ReadTx) { w.answer.Store(new(routestate.Challenges.Get(tx, shop).Value)) })
	return nil
}

func (w *world) Agreed() <-chan string { return w.agreed }

func (w *world) Visited() <-chan string { return w.visited }

func (w *world) askApp(_ context.Context, domain string) error {
	w.asked.Add(1)
	answer, _ := w.app.Load(domain)
	if answer == true {
		return nil
	}
	err, _ := answer.(error)
	return cmp.Or(err, route.ErrDomainRefused)
}

func (w *world) lead() {
	w.feature = New(feature.Env{Store: w.store, Log: slog.New(slog.NewTextHandler(w.Output(), nil))}, w.cfg, w)
	ctx, cancel := context.WithCancel(context.Background())
	var term sync.WaitGroup
	term.Go(func() { _ = w.feature.Run(ctx) })
	w.stop = func() { cancel(); term.Wait() }
}

// restart leaves the next leader nothing but a snapshot of the store.
func (w *world) restart() {
	w.stop()
	var snapshot bytes.Buffer
	w.check(w.store.Snapshot()(&snapshot))
	w.check(w.store.Restore(&snapshot))
	w.lead()
}

// ask makes a request, and checks that no key is in the answer.
func (w *world) ask(pattern, ref string, body any) error {
	w.Helper()
	answer, err := w.feature.Routes[pattern](w.Context(), feature.Request{Ref: ref, Body: must(json.Marshal(body))})
	text := fmt.Sprint(string(must(json.Marshal(answer))), err)
	if mark := "-----BEGIN PRIVATE"; strings.Contains(text, mark) || strings.Contains(text, base64.StdEncoding.EncodeToString([]byte(mark))) {
		w.Errorf("%s answers with a key", pattern)
	}
	return err
}

func (w *world) request(challenges ...string) certificate.ACMERequest {
	return certificate.ACMERequest{AcceptTerms: true, Settings: certificate.Settings{Directory: w.ca.Directory, Root: w.ca.Root, Challenges: challenges}}
}

func (w *world) enable(challenges ...string) {
	w.Helper()
	w.check(w.ask("POST /skein/acme", "", w.request(challenges...)))
}

func (w *world) renew(name string) {
	w.Helper()
	w.check(w.ask("POST /skein/certificates/{id}/renew", name, nil))
}

func (w *world) route(hosts ...string) {
	labels := map[string]string{api.StackLabel: "shop"}
	for i, h := range hosts {
		labels[fmt.Sprintf("%s.%d.host", route.Label, i)], labels[fmt.Sprintf("%s.%d.port", route.Label, i)] = h, "80"
		if h == route.AnyHost {
			labels[route.Label+".ask"] = "/ask"
		}
	}
	spec := must(json.Marshal(swarm.ServiceSpec{Annotations: swarm.Annotations{Name: "web", Labels: labels}}))
	storetest.Commit(w, w.store, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "s", Name: "web", SpecJson: spec}}})
}

func (w *world) until(what string, done func(store.ReadTx) bool) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), patience)
	defer cancel()
	if feature.Await(ctx, w.store, done) != nil {
		w.store.View(func(tx store.ReadTx) {
			w.Errorf("waited in vain for %s: %+v\n%+v", what, List(tx, time.Now()), decision.List(tx))
		})
		w.FailNow()
	}
}

func (w *world) await(name, state string) (s certificate.Status) {
	w.Helper()
	w.until(name+" to be "+state, func(tx store.ReadTx) bool {
		for _, s = range List(tx, time.Now()) {
			if s.Name == name && s.State == state {
				return true
			}
		}
		return false
	})
	return s
}

// decided waits for a decision that has all the words.
func (w *world) decided(words ...string) {
	w.Helper()
	w.until(fmt.Sprintf("a decision with %q", words), func(tx store.ReadTx) bool {
		return slices.ContainsFunc(decision.List(tx), func(d api.Decision) bool {
			return d.Stack == "shop" && !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(d.Reason, word) })
		})
	})
}

// served checks the certificate that nodes get, as a client would.
func (w *world) served(name string) *x509.Certificate {
	w.Helper()
	var c route.Certificate
	w.store.View(func(tx store.ReadTx) { c = routestate.Certificates.Get(tx, acmePrefix+name).Value })
	pair, err := tls.X509KeyPair(c.Chain, c.Key)
	w.check(err)
	intermediates := x509.NewCertPool()
	intermediates.AppendCertsFromPEM(c.Chain)
	_, err = pair.Leaf.Verify(x509.VerifyOptions{DNSName: strings.Replace(name, "*", "any", 1), Roots: w.ca.Issuers, Intermediates: intermediates})
	w.check(err)
	return pair.Leaf
}

// issued waits for a certificate, which must have taken so many orders in all and left nothing behind.
func (w *world) issued(name string, orders int) *x509.Certificate {
	w.Helper()
	w.await(name, certificate.Valid)
	var answers []string
	w.store.View(func(tx store.ReadTx) { answers = routestate.Challenges.Names(tx, "") })
	if files := must(os.ReadDir(w.zone)); w.ca.Orders() != orders || len(answers) > 0 || len(files) > 1 {
		w.Errorf("%d orders, want %d; answers left: %v; in the zone: %v", w.ca.Orders(), orders, answers, files)
	}
	return w.served(name)
}

func wantError(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}
