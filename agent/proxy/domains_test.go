package proxy

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"skein/agent"
	"skein/manager/api/route"
)

// catchAll runs an app for any host. It answers a question with the status that the domain begins with, and counts the questions.
func (r *rig) catchAll() (asked *atomic.Int64) {
	asked = new(atomic.Int64)
	r.service("saas", "* ask=/check", nil)
	r.task("saas", "s", 1, func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/check" && req.Header.Get("X-Forwarded-Proto") == "https" && req.Host == req.FormValue("domain") {
			asked.Add(1)
			status := http.StatusNotFound
			_, _ = fmt.Sscanf(req.Host, "%d.", &status)
			w.WriteHeader(status)
		}
		fmt.Fprint(w, "saas")
	})
	return asked
}

func TestAnyHostGetsOnlyFreeHosts(t *testing.T) {
	r := newRig(t)
	asked := r.catchAll()
	r.service("api", "200.bank.test/api", nil)
	r.service("all", "*.shop.test/api", nil)
	r.want(r.ask("http://customer.test/x", nil), "200 saas")
	for _, host := range []string{"200.bank.test", "200.shop.test"} {
		r.want(r.ask("http://"+host+"/x", nil), "404")
		r.want(r.shown(host), "unrecognized name")
	}
	for _, name := range []string{"200", "200.a_b.test", "200.test&x=1"} {
		r.want(r.shown(name), "tls: ")
	}
	if asked.Load() != 0 {
		t.Errorf("%d questions", asked.Load())
	}
}

func TestAskApp(t *testing.T) {
	r := newRig(t)
	r.catchAll()
	no := route.ErrDomainRefused.Error()
	for status, want := range map[int]string{200: "<nil>", 204: "<nil>", 403: no, 404: no, 302: "status 302", 429: "status 429", 500: "status 500"} {
		r.want(fmt.Sprint(r.AskApp(t.Context(), fmt.Sprint(status, ".test"))), want)
	}
	r.state("s", stateDraining)
	r.service("saas", "* ask=/check hold=0s", nil)
	r.want(fmt.Sprint(r.AskApp(t.Context(), "200.test")), "no ready task")
}

func TestFirstHandshakeWaitsForItsCertificate(t *testing.T) {
	r := newRig(t)
	asked := r.catchAll()
	for range 3 {
		r.want(r.shown("404.test"), "unrecognized name")
	}
	shown := make(chan string, 2)
	for range cap(shown) {
		go func() { shown <- r.shown("200.test") }()
	}
	d := r.certs.domains
	r.await("two waiting handshakes", func() bool { return d.waiting.Load() == 2 && strings.Join(d.agreed(), " ") == "200.test" })
	r.certificate(route.CertificateCollection, "ordered", "200.test", time.Hour)
	r.want(<-shown+<-shown, "ordered ordered")
	if wanted := d.agreed(); asked.Load() != 2 || len(wanted) != 0 || d.questions["200.test"] != nil {
		t.Errorf("%d questions, %v still wanted, %v remembered", asked.Load(), wanted, d.questions)
	}
}

func TestQuestionsAreBounded(t *testing.T) {
	r := newRig(t)
	r.catchAll()
	d, now, n := r.certs.domains, time.Now(), 0
	flood := func(from string) (taken int) {
		for i := range 100 {
			n++
			if q := d.question(fmt.Sprintf("n%d.test", n), netip.MustParseAddr(fmt.Sprintf(from, i)), now); q != nil {
				<-q.done
				taken++
			}
		}
		return taken
	}
	if one, all := flood("2001:db8::%d"), flood("192.0.2.%d"); one != maxQuestionsEach || one+all != maxQuestions {
		t.Errorf("%d questions for one network, then %d for many", one, all)
	}
	now = time.Now().Add(answerLife + time.Second)
	if taken := flood("192.0.2.%d"); taken != maxQuestions || len(d.questions) != maxQuestions {
		t.Errorf("later %d questions, %d remembered", taken, len(d.questions))
	}
}

func TestExcludedNode(t *testing.T) {
	r := newRig(t)
	r.catchAll()
	r.certificate(route.CertificateCollection, "kept", "shop.test", time.Hour)
	_, toggled := r.certs.inUse()
	r.SetTables(t.Context(), agent.Tables{NoRoutes: true, Mesh: agent.Table{Services: r.mesh.Services, Endpoints: r.mesh.Endpoints}})
	<-toggled
	r.certificate(route.CertificateCollection, "late", "shop.test", time.Hour)
	if r.certs.find("shop.test") != nil || len(r.fds) > 0 || r.ports.all[0].listener != nil || r.ports.all[1].listener != nil {
		t.Errorf("it has a key or a port: %v", r.fds)
	}
	r.must(r.AskApp(t.Context(), "200.test")) // it may be the leader
	r.apply()
	r.want(r.ask("http://shop.test/", nil), "200 saas")
}

func TestGateOfAnyHost(t *testing.T) {
	r := newRig(t)
	r.catchAll()
	r.service("saas", "* ask=/check allow=192.0.2.1", nil)
	r.service("web", "shop.test", nil)
	r.task("web", "a", 1, nil)
	r.want(r.ask("http://customer.test/", nil), "403")
	r.want(r.ask("http://shop.test/", nil), "200 a")
	r.must(r.AskApp(t.Context(), "200.test"))
}
