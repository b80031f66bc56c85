// Package page is the leader's part of the team's web page: its settings, and who logs in.
// Links and sessions are tokens of package users. cmd/cli/ui serves the page, and has its DESIGN.md.
package page

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/api/endpoint"
	"skein/manager/api/route"
	"skein/manager/auth/users"
	"skein/manager/control/check"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/runtime/errkind"
)

const (
	maxSessionLife = 30 * 24 * time.Hour
	maxLinkLife    = 7 * 24 * time.Hour
	maxSettings    = 4096 // bytes: each check of a route reads them
)

type server struct {
	store      *store.Store
	users      *users.Server
	client     *http.Client
	discovered atomic.Pointer[discovery]
	limiter    loginLimiter
}

// New returns the feature. client reaches the OpenID provider.
func New(env feature.Env, client *http.Client) feature.Feature {
	s := &server{store: env.Store, users: users.New(env.Store, env.Linearize), client: client}
	routes := feature.Routes(
		endpoint.Bind(endpoint.GetPage, s.show),
		endpoint.BindBody(endpoint.EnablePage, s.enable),
		endpoint.Bind(endpoint.DisablePage, s.disable),
		endpoint.BindBody(endpoint.CreateLink, s.link),
	)
	routes[account.RouteBeginLogin] = s.withLogin(s.rateLimited(s.beginLogin))
	routes[account.RouteLogIn] = s.withLogin(s.rateLimited(s.logIn))
	routes[account.RouteLogOut] = s.withLogin(s.logOut)
	return feature.Feature{Name: "page", Routes: routes}
}

// settings fails while the page is off.
func (s *server) settings() (p account.Page, _ error) {
	if err := s.store.View(func(tx store.ReadTx) { p = routestate.Page(tx) }); err != nil {
		return p, err
	}
	if p.Host == "" {
		return p, errkind.Precondition(`the page is off: an admin turns it on with "skein page enable HOST"`)
	}
	return p, nil
}

func (s *server) show(context.Context, feature.Request) (p account.Page, _ error) {
	err := s.store.View(func(tx store.ReadTx) { p = routestate.Pages.Get(tx, routestate.PageName).Value })
	p.ClientSecret = ""
	return p, err
}

func (s *server) enable(ctx context.Context, r feature.Request, p account.Page) (none account.Page, err error) {
	p.Host = strings.ToLower(p.Host)
	p.SessionLife = cmp.Or(p.SessionLife, account.DefaultSessionLife)
	if err := s.validate(ctx, p); err != nil {
		return none, err
	}
	old, _ := s.settings() // it may be off
	err = s.store.UpdateRetrying(ctx, func(tx store.WriteTx) error {
		tx.Add(routestate.Pages.Put(routestate.PageName, p))
		return check.ClaimForPage(tx, p.Host)
	})
	// Browsers would send their session cookies to whoever gets the former host next.
	if err == nil && old.Host != p.Host {
		err = s.users.EndSessions(ctx)
	}
	if err != nil {
		return none, err
	}
	return s.show(ctx, r)
}

func (s *server) validate(ctx context.Context, p account.Page) error {
	if err := route.CheckPageHost(p.Host); err != nil {
		return errkind.Invalid("%v", err)
	}
	providerSettings := p.Issuer + p.ClientID + p.ClientSecret
	usesProvider := providerSettings != "" || p.TrustUnverified
	switch {
	case p.SessionLife < time.Minute || p.SessionLife > maxSessionLife:
		return errkind.Invalid("invalid lifetime %s of sessions: want a minute to 30 days", p.SessionLife)
	case !usesProvider:
		return nil
	case p.Issuer == "" || p.ClientID == "" || len(providerSettings) > maxSettings:
		return errkind.Invalid("a login by OpenID Connect needs an issuer and a client id, with the secret at most %d bytes", maxSettings)
	}
	_, err := s.discover(ctx, p.Issuer)
	return err
}

func (s *server) disable(ctx context.Context, _ feature.Request) (struct{}, error) {
	_, err := s.store.Update(ctx, func(tx store.WriteTx) error {
		tx.Add(routestate.Pages.Delete(routestate.PageName))
		return nil
	})
	if err == nil {
		err = s.users.EndSessions(ctx)
	}
	return struct{}{}, err
}

func (s *server) link(ctx context.Context, r feature.Request, req account.LinkRequest) (none account.Link, _ error) {
	p, err := s.settings()
	if err != nil {
		return none, err
	}
	if req.TTL <= 0 || req.TTL > maxLinkLife {
		return none, errkind.Invalid("invalid lifetime %s of a link: want more than none, and at most 7 days", req.TTL)
	}
	secret := rand.Text()
	if _, err := s.users.Issue(ctx, r.Ref, api.NewProof(api.ProofLink, []byte(secret)), req.TTL); err != nil {
		return none, err
	}
	return account.Link{URL: p.URL() + "/#login=" + secret}, nil // a fragment gets into no log, and a chat's preview does not use it up
}
