package ui

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/x509"
	"maps"
	"net/http"
	"net/url"
	"sync"
	"time"

	"skein/runtime/errkind"
)

const (
	tokenLife   = 10 * time.Minute
	sessionLife = 24 * time.Hour
	// keyName is a header, or a query parameter where a browser sets no headers: in WebSockets and downloads.
	keyName = "Skein-Key"
)

// guard decides which requests come from the user's browser.
//
// A browser sends its cookies to every port of a host, and so to any container that publishes one. A session is therefore a cookie together
// with a key, which the page keeps in the storage of its own origin.
type guard struct {
	cert     *x509.Certificate // nil: plain HTTP on loopback
	announce func(token string)
	cookie   string // its name; several pages may run on one host

	mu       sync.Mutex
	token    string
	expires  time.Time          // of the token; zero once it is used
	sessions map[string]session // by cookie
}

type session struct {
	key  string
	life context.Context
	end  context.CancelFunc
}

func newGuard(cert *x509.Certificate, announce func(token string)) *guard {
	return &guard{cert: cert, announce: announce, cookie: "skein-" + rand.Text()[:8], sessions: map[string]session{}}
}

// invite replaces the one-time token. Once requests are served, the caller holds mu.
func (g *guard) invite() {
	g.token, g.expires = rand.Text(), time.Now().Add(tokenLife)
	g.announce(g.token)
}

// checkOrigin refuses other sites: by Origin those that ask us, by Host those whose name was pointed at our address. The port is free, for
// tunnels.
func (g *guard) checkOrigin(r *http.Request) error {
	host := (&url.URL{Host: r.Host}).Hostname()
	known, own := isLoopback(host), "http://"+r.Host
	if g.cert != nil {
		known, own = g.cert.VerifyHostname(host) == nil, "https://"+r.Host
	}
	if !known {
		return errkind.Denied("the page does not answer to host %.100q: open the address that skein ui has printed", r.Host)
	}
	return sameOrigin(r, own)
}

// sameOrigin does not rely on SameSite, for which sibling host names are one site.
func sameOrigin(r *http.Request, own string) error {
	reads := (r.Method == http.MethodGet || r.Method == http.MethodHead) && r.Header.Get("Upgrade") == ""
	if origin := r.Header.Get("Origin"); origin != own && (origin != "" || !reads) {
		return errkind.Denied("origin %.100q is refused: want %s", origin, own)
	}
	return nil
}

func (g *guard) login(w http.ResponseWriter, r *http.Request) error {
	var req struct{ Token string }
	if err := readJSON(w, r, &req); err != nil {
		return err
	}
	cookie, s, err := g.redeem(req.Token)
	if err != nil {
		return err
	}
	g.setCookie(w, cookie, sessionLife)
	return writeJSON(w, struct{ Key string }{s.key})
}

func (g *guard) redeem(token string) (cookie string, s session, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !equal(token, g.token) {
		return "", s, errkind.Unauthenticated("this address does not log in: open the last one that skein ui has printed")
	}
	if time.Now().After(g.expires) {
		g.invite()
		return "", s, errkind.Unauthenticated("this address is used or has expired: skein ui has printed a new one")
	}
	maps.DeleteFunc(g.sessions, func(_ string, s session) bool { return s.life.Err() != nil })
	cookie, s.key = rand.Text(), rand.Text()
	s.life, s.end = context.WithTimeout(context.Background(), sessionLife)
	g.sessions[cookie], g.expires = s, time.Time{}
	return cookie, s, nil
}

func (g *guard) logout(w http.ResponseWriter, r *http.Request) error {
	s, err := g.sessionOf(r)
	if err == nil {
		s.end()
		g.setCookie(w, "", -time.Second)
	}
	return err
}

func (g *guard) setCookie(w http.ResponseWriter, value string, life time.Duration) {
	http.SetCookie(w, &http.Cookie{
		Name: g.cookie, Value: value, Path: "/", MaxAge: int(life.Seconds()), HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: g.cert != nil,
	})
}

func (g *guard) sessionOf(r *http.Request) (session, error) {
	key := cmp.Or(r.Header.Get(keyName), r.URL.Query().Get(keyName))
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range r.CookiesNamed(g.cookie) {
		if s, ok := g.sessions[c.Value]; ok && equal(key, s.key) && s.life.Err() == nil {
			return s, nil
		}
	}
	return session{}, errkind.Unauthenticated("you are not logged in: open the address that skein ui has printed")
}

// private serves next to those who are logged in. Streams and terminals end with their session.
func (g *guard) private(next handler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		s, err := g.sessionOf(r)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(s.life, cancel)()
		return next(w, withoutKey(ctx, r))
	}
}

func withoutKey(ctx context.Context, r *http.Request) *http.Request {
	r = r.Clone(ctx)
	query := r.URL.Query()
	query.Del(keyName)
	r.URL.RawQuery = query.Encode()
	return r
}

func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }
