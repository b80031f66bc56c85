package registry

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"skein/agent/cluster/identity/identitytest"
	"skein/manager/api"
)

type ownerMark struct{}

// start serves a handler that says who asks, on a free port of loopback.
func start(t *testing.T, port int) *Server {
	t.Helper()
	tokens, err := OpenTokens(filepath.Join(t.TempDir(), "registry", "tokens.json"))
	if err != nil {
		t.Fatal(err)
	}
	s := Listen(Config{
		Port: port, Tokens: tokens, Logger: slog.New(slog.DiscardHandler),
		AsOwner: func(ctx context.Context) context.Context { return context.WithValue(ctx, ownerMark{}, true) },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Context().Value(ownerMark{}) != nil {
				fmt.Fprint(w, "daemon")
				return
			}
			fmt.Fprint(w, "client")
		}),
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return s
}

func freePort(t *testing.T) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port
}

// ask returns the status and the body; the password is shown if it is not empty.
func ask(t *testing.T, rt http.RoundTripper, method, url, password string) (int, string) {
	t.Helper()
	r, err := http.NewRequest(method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if password != "" {
		r.SetBasicAuth("anybody", password)
	}
	resp, err := rt.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

func TestWhoMayComeIn(t *testing.T) {
	port := freePort(t)
	s := start(t, port)
	push, err := NewToken("ci", false, 0)
	if err != nil {
		t.Fatal(err)
	}
	pull, err := NewToken("nodes", true, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	ended, err := NewToken("", false, time.Nanosecond)
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range []Token{push, pull, ended} {
		if err := s.cfg.Tokens.Add(k); err != nil {
			t.Fatal(err)
		}
	}
	base := fmt.Sprintf("http://localhost:%d", port)
	direct := &http.Transport{DisableKeepAlives: true}
	inside := s.Transport(&http.Request{URL: &url.URL{Scheme: "https", Host: fmt.Sprintf("localhost:%d", port)}})
	if inside == nil {
		t.Fatal("the daemon has no way of its own to the registry")
	}
	for _, c := range []struct {
		name, method, path, password string
		through                      http.RoundTripper
		status                       int
		body                         string
	}{
		{"nobody", "GET", "/v2/web/manifests/v1", "", direct, 401, "UNAUTHORIZED"},
		{"wrong token", "GET", "/v2/", tokenPrefix + "x", direct, 401, "not known"},
		{"other password", "GET", "/v2/", "secret", direct, 401, "not known"},
		{"ended token", "GET", "/v2/", ended.Secret, direct, 401, "expired"},
		{"token", "PUT", "/v2/web/manifests/v1", push.Secret, direct, 200, "client"},
		{"token that may pull", "GET", "/v2/web/manifests/v1", pull.Secret, direct, 200, "client"},
		{"token that may not push", "PUT", "/v2/web/manifests/v1", pull.Secret, direct, 403, "DENIED"},
		{"token that may not delete", "DELETE", "/v2/web/manifests/v1", pull.Secret, direct, 403, "DENIED"},
		{"daemon", "PUT", "/v2/web/manifests/v1", "", inside, 200, "daemon"},
		{"login through the daemon", "GET", "/v2/", "", inside, 401, "UNAUTHORIZED"},
		{"wrong login through the daemon", "GET", "/v2/", "secret", inside, 401, "not known"},
		{"good login through the daemon", "GET", "/v2/", push.Secret, inside, 200, "daemon"},
	} {
		if status, body := ask(t, c.through, c.method, base+c.path, c.password); status != c.status || !strings.Contains(body, c.body) {
			t.Errorf("%s: %d %s, want %d %s", c.name, status, body, c.status, c.body)
		}
	}
	if err := s.cfg.Tokens.Remove(push.ID[:8]); err != nil {
		t.Fatal(err)
	}
	if status, _ := ask(t, direct, "GET", base+"/v2/", push.Secret); status != 401 {
		t.Errorf("removed token: %d", status)
	}
}

// A port in use is told, and what the daemon sends there goes to whoever has it, as to any registry.
func TestPortInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).Port
	s := start(t, port)
	if p := s.Problem(); p == nil || !strings.Contains(p.Error(), "--registry-port") {
		t.Errorf("problem: %v", p)
	}
	if s.Transport(&http.Request{URL: &url.URL{Host: l.Addr().String()}}) != nil {
		t.Error("the daemon takes another's registry for its own")
	}
}

func TestTransportOfOthers(t *testing.T) {
	port := freePort(t)
	s := start(t, port)
	for _, host := range []string{"localhost", "localhost:1", "registry.example:5000", fmt.Sprintf("registry.example:%d", port), fmt.Sprintf("192.0.2.1:%d", port)} {
		if s.Transport(&http.Request{URL: &url.URL{Scheme: "https", Host: host}}) != nil {
			t.Errorf("%s is taken for a registry of ours", host)
		}
	}
}

func TestCluster(t *testing.T) {
	ca := identitytest.New(t)
	ca.Addresses = []net.IP{net.IPv4(127, 0, 0, 2)}
	port := freePort(t)
	s := start(t, port)
	server, manager, worker := ca.Identity(t, api.RoleWorker), ca.Identity(t, api.RoleManager), ca.Identity(t, api.RoleWorker)
	defer s.Join(Cluster{
		Address: netip.MustParseAddr("127.0.0.2"), Server: server.ServerTLS(), Client: server.ClientTLS(""),
		IsManager: func(_ context.Context, id api.NodeIdentity) bool { return id.NodeID == manager.NodeID() },
	})()
	k, err := NewToken("", false, 0)
	if err != nil {
		t.Fatal(err)
	}
	s.cfg.Tokens.SetCluster([]*api.RegistryToken{k.ForCluster()})

	// a client outside of the cluster that knows its root certificate, as docker with certs.d
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.RootPEM())
	outside := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	base := fmt.Sprintf("https://127.0.0.2:%d/v2/web/manifests/v1", port)
	if status, _ := ask(t, outside, "GET", base, ""); status != 401 {
		t.Errorf("nobody: %d", status)
	}
	if status, body := ask(t, outside, "PUT", base, k.Secret); status != 200 {
		t.Errorf("token of the cluster: %d %s", status, body)
	}
	// the way of other nodes' daemons
	for _, c := range []struct {
		name   string
		client *tls.Config
		status int
	}{{"manager", manager.ClientTLS(""), 200}, {"worker", worker.ClientTLS(""), 401}} {
		from := newCluster(Cluster{Client: c.client})
		if !from.isNode(t.Context(), fmt.Sprintf("127.0.0.2:%d", port)) {
			t.Errorf("%s: does not know the node", c.name)
		}
		if status, _ := ask(t, from.nodes, "GET", base, ""); status != c.status {
			t.Errorf("%s: %d, want %d", c.name, status, c.status)
		}
		from.nodes.CloseIdleConnections()
	}
	stranger := newCluster(Cluster{Client: identitytest.New(t).Identity(t, api.RoleManager).ClientTLS("")})
	if stranger.isNode(t.Context(), fmt.Sprintf("127.0.0.2:%d", port)) {
		t.Error("a node of another cluster takes this one for its own")
	}
}

func TestTokensAreKept(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens.json")
	a, err := OpenTokens(file)
	if err != nil {
		t.Fatal(err)
	}
	k, err := NewToken("ci", true, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Add(k); err != nil {
		t.Fatal(err)
	}
	b, err := OpenTokens(file)
	if err != nil {
		t.Fatal(err)
	}
	got, ok := b.Check(k.Secret)
	if !ok || got.ID != k.ID || !got.ReadOnly || got.Secret != "" || got.SHA256 != nil {
		t.Errorf("got %+v %v", got, ok)
	}
	if err := b.Remove("zzz"); err == nil {
		t.Error("an unknown token was removed")
	}
	if _, err := NewToken(strings.Repeat("x", 300), false, 0); err == nil {
		t.Error("a long description is taken")
	}
	if _, err := NewToken("", false, -time.Second); err == nil {
		t.Error("a time that is over is taken")
	}
}
