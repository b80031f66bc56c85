package page

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/url"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"skein/manager/api/account"
	"skein/runtime/errkind"
)

// discoveryLife keeps a stranger who begins logins from sending the leader to the provider each time.
const discoveryLife = 10 * time.Minute

// discovery is what a provider has said of itself.
type discovery struct {
	*oidc.Provider
	issuer string
	time   time.Time
}

func (s *server) discover(ctx context.Context, issuer string) (*discovery, error) {
	if !isSecure(issuer) {
		return nil, errkind.Invalid("invalid issuer %.200q: want https://HOST[/PATH]", issuer)
	}
	p, err := oidc.NewProvider(oidc.ClientContext(ctx, s.client), issuer)
	if err != nil {
		return nil, errkind.Precondition("ask the OpenID provider %s for its settings: %.500v", issuer, err)
	}
	if e := p.Endpoint(); !isSecure(e.AuthURL) || !isSecure(e.TokenURL) {
		return nil, errkind.Precondition("the OpenID provider %s names endpoints without HTTPS: correct its public address", issuer)
	}
	d := &discovery{p, issuer, time.Now()}
	s.discovered.Store(d)
	return d, nil
}

// isSecure reports whether secrets may be sent to an address: it has HTTPS, or it does not leave the machine.
func isSecure(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	isLocalHTTP := u.Scheme == "http" && net.ParseIP(u.Hostname()).IsLoopback()
	return u.Scheme == "https" || isLocalHTTP
}

func (s *server) provider(ctx context.Context, p account.Page) (*discovery, error) {
	if p.Issuer == "" {
		return nil, errkind.Precondition("the page has no OpenID provider: ask an admin for a link")
	}
	if d := s.discovered.Load(); d != nil && d.issuer == p.Issuer && time.Since(d.time) < discoveryLife {
		return d, nil
	}
	return s.discover(ctx, p.Issuer)
}

func (d *discovery) config(p account.Page) *oauth2.Config {
	return &oauth2.Config{
		ClientID: p.ClientID, ClientSecret: p.ClientSecret, Endpoint: d.Endpoint(), RedirectURL: p.URL() + account.CallbackPath,
		Scopes: []string{oidc.ScopeOpenID, "email"},
	}
}

// derive computes a login's state, nonce or PKCE verifier from the secret in the browser's cookie. So the leader stores nothing for a
// stranger who begins a login, and a login survives a change of leader.
func derive(seed, purpose string) string {
	sum := sha256.Sum256([]byte(purpose + " " + seed))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

func (s *server) beginLogin(ctx context.Context, p account.Page, l account.Login) (any, error) {
	d, err := s.provider(ctx, p)
	if err != nil {
		return nil, err
	}
	challenge := oauth2.S256ChallengeOption(derive(l.Seed, "verifier"))
	return account.Link{URL: d.config(p).AuthCodeURL(derive(l.Seed, "state"), oidc.Nonce(derive(l.Seed, "nonce")), challenge)}, nil
}

// identify returns the mail address that the provider vouches for.
func (s *server) identify(ctx context.Context, p account.Page, l account.Login) (string, error) {
	if l.Seed == "" || l.State != derive(l.Seed, "state") {
		return "", errkind.Unauthenticated("this login was not begun in this browser, or took too long: begin again")
	}
	d, err := s.provider(ctx, p)
	if err != nil {
		return "", err
	}
	c, err := d.exchange(oidc.ClientContext(ctx, s.client), p, l)
	if err != nil {
		return "", errkind.Unauthenticated("the OpenID provider has not confirmed the login: %.300v", err)
	}
	return c.address(p.TrustUnverified)
}

// exchange trades the code of a login for the claims about its user, and verifies that they are meant for this login.
func (d *discovery) exchange(ctx context.Context, p account.Page, l account.Login) (c claims, _ error) {
	token, err := d.config(p).Exchange(ctx, l.Code, oauth2.VerifierOption(derive(l.Seed, "verifier")))
	if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		// The body of the provider's answer is left out: it may quote the client secret, and a stranger reads this error.
		return c, fmt.Errorf("%s %s", refused.Response.Status, refused.ErrorCode)
	}
	if err != nil {
		return c, err
	}
	raw, _ := token.Extra("id_token").(string)
	id, err := d.Verifier(&oidc.Config{ClientID: p.ClientID}).Verify(ctx, raw)
	if err != nil {
		return c, err
	}
	if id.Nonce != derive(l.Seed, "nonce") {
		return c, errors.New("its token is for another login")
	}
	if err := id.Claims(&c); err != nil {
		return c, err
	}
	_, statesVerification := c.verification()
	tokenIsEnough := c.Email != "" && (statesVerification || p.TrustUnverified)
	if tokenIsEnough {
		return c, nil
	}
	// The user's info replaces all claims: the token's verification may be about another address.
	info, err := d.UserInfo(ctx, oauth2.StaticTokenSource(token))
	if err != nil {
		return c, err
	}
	if info.Subject != id.Subject {
		return c, errors.New("it describes another person than its token")
	}
	return claims{Email: info.Email, EmailVerified: info.EmailVerified}, nil
}
