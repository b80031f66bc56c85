package ui

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/cli/cli/config/configfile"
	"github.com/moby/moby/client"
	"golang.org/x/net/websocket"

	"skein/manager/api/account"
	"skein/manager/api/project"
)

// browser keeps what a browser would send.
type browser struct {
	page   http.Handler
	token  string // the last one printed
	header http.Header
}

func newBrowser(s *server, cert *x509.Certificate, origin string) *browser {
	b := &browser{header: http.Header{"Origin": {origin}}}
	g := newGuard(cert, func(token string) { b.token = token })
	g.invite()
	b.page = s.handler(g)
	return b
}

// do sends "METHOD PATH", with one header changed by "NAME: VALUE".
func (b *browser) do(line, change, body string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(line, " ")
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, b.header.Get("Origin")+path, strings.NewReader(body))
	r.Header = b.header.Clone()
	if name, value, ok := strings.Cut(change, ": "); name == "Host" {
		r.Host = value
		r.Header.Set("Origin", r.URL.Scheme+"://"+value)
	} else if ok {
		r.Header.Set(name, value)
	}
	b.page.ServeHTTP(w, r)
	return w
}

// login returns nil if it is refused.
func (b *browser) login(token string) *http.Cookie {
	w := b.do("POST /login", "", fmt.Sprintf(`{"Token":%q}`, token))
	var answer struct{ Key string }
	if json.Unmarshal(w.Body.Bytes(), &answer) != nil || answer.Key == "" {
		return nil
	}
	cookie := w.Result().Cookies()[0]
	b.header.Set("Cookie", cookie.Name+"="+cookie.Value)
	b.header.Set(keyName, answer.Key)
	return cookie
}

// echoServer asks a daemon that repeats what it gets.
func echoServer(t *testing.T) *server {
	daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/volumes" {
			http.Error(w, `{"message":"token revoked"}`, http.StatusUnauthorized)
			return
		}
		if r.URL.Path == "/skein/whoami" {
			fmt.Fprint(w, r.Header.Get(project.ClaimHeader))
			return
		}
		fmt.Fprintf(flushing{w}, "%s token=%s session=[%s]", r.URL, r.Header.Get(account.TokenHeader), r.Header.Get("Cookie")+r.Header.Get(keyName))
		if r.URL.Path == "/events" {
			<-r.Context().Done()
		}
	}))
	t.Cleanup(daemon.Close)
	docker, err := client.New(client.WithHost("tcp://" + daemon.Listener.Addr().String()))
	if err != nil {
		t.Fatal(err)
	}
	return newServer(docker, configfile.New(""), "ann")
}

func TestRequests(t *testing.T) {
	s := echoServer(t)
	b := newBrowser(s, nil, "http://127.0.0.1:7000")
	if c := b.login(b.token); c == nil || !c.HttpOnly || c.SameSite != http.SameSiteStrictMode {
		t.Fatalf("cookie %v", c)
	}
	check := func(line, change string, code int, want string) {
		t.Helper()
		if w := b.do(line, change, ""); w.Code != code || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s with %q: %d %.200s, want %d %s", line, change, w.Code, w.Body, code, want)
		}
	}
	check("GET /api/nodes", account.TokenHeader+": root", 200, "/nodes token=ann session=[]")
	check("GET /api/nodes?a=1&"+keyName+"="+b.header.Get(keyName), keyName+": ", 200, "/nodes?a=1 ")
	check("GET /api/nodes", "Host: localhost:9000", 200, "/nodes")
	check("GET /api/volumes", "", 403, "token revoked")
	check("POST /api/nodes/a/update", "Origin: ", 403, "origin")
	check("GET /api/swarm", "", 404, "")
	check("GET /api/services/a%2Flogs", "", 400, "slash")
	check("POST /pull?image=UPPER", "", 400, "lowercase")
	check("GET /", "Host: other.test:7000", 403, "host")
	for pattern := range ownRoutes() {
		line := strings.NewReplacer("{id}", "a", "{id...}", "a").Replace(pattern)
		check(line, "Cookie: ", 401, "not logged in")
		check(line, keyName+": ", 401, "not logged in")
		check(line, "Origin: http://127.0.0.1:7001", 403, "origin")
		check(line, "Host: other.test:7000", 403, "host")
	}
}

func TestClaimNamesWhoStartedTheWebUI(t *testing.T) {
	t.Setenv("GITHUB_ACTOR", "bob")
	for token, want := range map[string]string{"": "bob", "ann": ""} {
		s := echoServer(t)
		s.token = token
		b := newBrowser(s, nil, "http://127.0.0.1:7000")
		b.login(b.token)
		got := b.do("GET /api/skein/whoami", project.ClaimHeader+": browser", "").Body.String()
		if got != want {
			t.Errorf("with token %q the daemon gets the claim %q, want %q", token, got, want)
		}
	}
}

func TestAnAddressLogsInOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBrowser(&server{}, nil, "http://localhost")
		first := b.token
		if b.login("") != nil || b.login("wrong") != nil || b.login(first) == nil {
			t.Fatal("want the printed token to log in, and no other")
		}
		if b.login(first) != nil || b.token == first {
			t.Error("want a used token to be refused and replaced")
		}
		time.Sleep(tokenLife + time.Second)
		if b.login(b.token) != nil {
			t.Error("an expired token logs in")
		}
		for _, want := range []int{200, 401} {
			if got := b.do("GET /session", "", "").Code; got != want {
				t.Errorf("session at %v: %d, want %d", time.Now(), got, want)
			}
			time.Sleep(sessionLife)
		}
	})
}

func TestLogoutEndsSockets(t *testing.T) {
	srv := httptest.NewUnstartedServer(nil)
	addr := srv.Listener.Addr().String()
	b := newBrowser(echoServer(t), nil, "http://"+addr)
	srv.Config.Handler = b.page
	srv.Start()
	defer srv.Close()
	b.login(b.token)
	cfg, _ := websocket.NewConfig("ws://"+addr+"/api/events", srv.URL)
	cfg.Header = b.header
	ws, err := websocket.DialConfig(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer ws.Close()
	_ = ws.SetDeadline(time.Now().Add(time.Minute))
	if _, err := ws.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	b.do("POST /logout", "", "")
	if _, err := io.ReadAll(ws); os.IsTimeout(err) || b.do("GET /session", "", "").Code != 401 {
		t.Errorf("the session goes on: %v", err)
	}
}

func TestTLS(t *testing.T) {
	if _, _, err := listen(":0", "", ""); err == nil || !strings.Contains(err.Error(), "--tls-cert") {
		t.Errorf("all addresses without TLS: %v", err)
	}
	cert := &x509.Certificate{DNSNames: []string{"*.page.test", "page.test"}}
	origin := baseURL(&net.TCPAddr{Port: 8443}, cert)
	b := newBrowser(&server{}, cert, origin)
	if c := b.login(b.token); origin != "https://page.test:8443" || c == nil || !c.Secure {
		t.Errorf("at %s: cookie %v", origin, c)
	}
	if got := b.do("GET /", "Host: localhost:8443", "").Code; got != 403 {
		t.Errorf("a name that the certificate lacks: %d", got)
	}
}

func TestUploadsStayInTheirDirectory(t *testing.T) {
	dir := t.TempDir()
	for name, want := range map[string]bool{`a/b "ü".txt`: true, "../x": false, dir + "/x": false, "": false} {
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		_ = form.WriteField(url.PathEscape(name), "text")
		_ = form.Close()
		r := httptest.NewRequest("POST", "/builds", &body)
		r.Header.Set("Content-Type", form.FormDataContentType())
		err := receive(r, dir)
		if got, _ := os.ReadFile(dir + "/" + name); (err == nil) != want || (string(got) == "text") != want {
			t.Errorf("%q: %q, %v", name, got, err)
		}
	}
}
