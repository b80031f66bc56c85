package ui

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/config/configfile"
	"github.com/moby/moby/client"

	"skein/manager/api"
	"skein/manager/api/account"
	"skein/runtime/errkind"
)

const (
	// A browser takes a cookie with this prefix only from the host itself, so an app on a sibling name cannot plant one.
	sessionCookie = "__Host-skein"
	seedCookie    = "__Host-skein-login"

	// Strangers may send so many bytes, within this time.
	maxLogin     = 16 << 10
	strangerWait = 30 * time.Second
)

// Manager is what a manager knows without its leader.
type Manager interface {
	Settings() account.Page
	Visitor(ctx context.Context, session string) (*api.User, error)
	Standing(context.Context, *api.User) (account.Standing, error)
}

// Logins begins and ends sessions.
type Logins interface {
	BeginLogin(context.Context, account.Login) (account.Link, error)
	LogIn(context.Context, account.Login) (account.Token, error)
	LogOut(context.Context, account.Login) error
}

// team serves the page on a manager. As with a guard, a session is a cookie together with a key. The cluster has the digest of both.
type team struct {
	Manager
	logins  Logins
	socket  string
	readers chan struct{} // a place for each process that reads a Compose file
}

// visit is who has made a request.
type visit struct {
	user    *api.User
	session string
}

// ForTeam returns the page that a manager serves. At socket, a URL, the API takes the secrets of sessions for tokens.
func ForTeam(m Manager, logins Logins, socket string) http.Handler {
	t := &team{m, logins, socket, make(chan struct{}, maxReaders)}
	mux := http.NewServeMux()
	mux.Handle("GET "+account.CallbackPath, handler(index))
	mux.Handle("GET /login", handler(t.ways))
	mux.Handle("POST /login", handler(t.login))
	mux.Handle("POST /login/begin", handler(t.begin))
	mux.Handle("POST /logout", t.private(t.logout))
	mux.Handle("GET /standing", t.private(t.standing))
	mux.Handle("POST /compose", t.private(t.compose))
	mux.Handle("POST /env", t.private(t.env))
	for pattern, serve := range clusterRoutes() {
		mux.Handle(pattern, t.private(t.asVisitor(serve)))
	}
	page := frame(mux, t.checkOrigin)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(strangerWait))
		page.ServeHTTP(w, r)
	})
}

func (t *team) checkOrigin(r *http.Request) error {
	if host := t.Settings().Host; host == "" || !strings.EqualFold(host, (&url.URL{Host: r.Host}).Hostname()) {
		return errkind.NotFound("the page is not served at host %.100q", r.Host)
	}
	return sameOrigin(r, "https://"+r.Host)
}

func (t *team) ways(w http.ResponseWriter, _ *http.Request) error {
	issuer, err := url.Parse(t.Settings().Issuer)
	if err != nil {
		return err
	}
	return writeJSON(w, ways{Team: true, Provider: issuer.Hostname()})
}

func (t *team) begin(w http.ResponseWriter, r *http.Request) error {
	seed := rand.Text()
	at, err := t.logins.BeginLogin(r.Context(), account.Login{Seed: seed, Client: clientAddress(r)})
	if err != nil {
		return forStrangers(err)
	}
	setHostCookie(w, seedCookie, seed, tokenLife)
	return writeJSON(w, at)
}

func (t *team) login(w http.ResponseWriter, r *http.Request) error {
	var req struct{ Token, Code, State string }
	r.Body = http.MaxBytesReader(w, r.Body, maxLogin)
	if err := readJSON(w, r, &req); err != nil {
		return err
	}
	cookie, key := rand.Text(), rand.Text()
	l := account.Login{Session: cookie + "." + key, Link: req.Token, Seed: cookieOf(r, seedCookie), Code: req.Code, State: req.State}
	l.Client = clientAddress(r)
	session, err := t.logins.LogIn(r.Context(), l)
	if err != nil {
		return forStrangers(err)
	}
	setHostCookie(w, sessionCookie, cookie, time.Until(session.ExpiresAt))
	setHostCookie(w, seedCookie, "", -time.Second)
	return writeJSON(w, struct{ Key string }{key})
}

// logout takes the cookie away even if the cluster cannot revoke the session now.
func (t *team) logout(w http.ResponseWriter, r *http.Request, v visit) error {
	setHostCookie(w, sessionCookie, "", -time.Second)
	return t.logins.LogOut(r.Context(), account.Login{Session: v.session})
}

func (t *team) standing(w http.ResponseWriter, r *http.Request, v visit) error {
	s, err := t.Standing(r.Context(), v.user)
	if err != nil {
		return err
	}
	return writeJSON(w, s)
}

// private serves next to those who are logged in. The API has the leader confirm the session again, and ends its streams with it.
func (t *team) private(next func(http.ResponseWriter, *http.Request, visit) error) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		cookie := cookieOf(r, sessionCookie)
		if cookie == "" {
			return errkind.Unauthenticated("you are not logged in")
		}
		session := cookie + "." + cmp.Or(r.Header.Get(keyName), r.URL.Query().Get(keyName))
		user, err := t.Visitor(r.Context(), session)
		if errdefs.IsUnauthorized(err) {
			return errkind.Unauthenticated("your session has expired or was revoked")
		} else if err != nil {
			return forStrangers(err)
		}
		_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
		return next(w, withoutKey(r.Context(), r), visit{user, session})
	}
}

// asVisitor gives each request a server of its own, so no connection to the API is shared between users.
func (t *team) asVisitor(serve route) func(http.ResponseWriter, *http.Request, visit) error {
	return func(w http.ResponseWriter, r *http.Request, v visit) error {
		s, err := serverOfSession(t.socket, v.session)
		if err != nil {
			return err
		}
		defer s.docker.Close()
		defer s.transport.CloseIdleConnections()
		return serve(s, w, r)
	}
}

// serverOfSession has none of this machine's logins at registries.
func serverOfSession(socket, session string) (*server, error) {
	docker, err := client.New(client.WithHost(socket), client.WithHTTPHeaders(map[string]string{account.TokenHeader: session}))
	if err != nil {
		return nil, err
	}
	return newServer(docker, configfile.New(""), session), nil
}

// forStrangers leaves out what an outage says of the cluster.
func forStrangers(err error) error {
	if errdefs.IsUnavailable(err) {
		return errkind.Unavailable("the cluster cannot check logins now: try again later")
	}
	return err
}

// clientAddress returns the browser's address. Only the proxies of nodes reach the page, and those of every release drop the header that
// the browser has sent.
func clientAddress(r *http.Request) netip.Addr {
	address, _ := netip.ParseAddr(r.Header.Get("X-Forwarded-For")) // the zero address stands for an unknown one
	return address
}

func cookieOf(r *http.Request, name string) string {
	if c, err := r.Cookie(name); err == nil {
		return c.Value
	}
	return ""
}

func setHostCookie(w http.ResponseWriter, name, value string, life time.Duration) {
	http.SetCookie(w, &http.Cookie{Name: name, Value: value, Path: "/", MaxAge: int(life.Seconds()), HttpOnly: true, Secure: true, SameSite: http.SameSiteStrictMode})
}
