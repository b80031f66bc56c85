package gateway

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/containerd/errdefs"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/api/logspb"
	"skein/manager/api/route"
)

// Sessions is the handler that the team's page asks. It takes the secret of a session for a token, and nobody without one: a mistake in
// the page cannot lend a visitor the rights of the daemon. No other way in takes a session.
func (g *Gateway) Sessions() http.Handler {
	return g.handler(func(c *call) error {
		return c.serveUser(api.NewProof(api.ProofSession, []byte(c.r.Header.Get(account.TokenHeader))))
	})
}

// WithPage gives page what the proxies of nodes pass on from browsers, and peers the rest. The node's certificate counts for nothing there.
func WithPage(peers, page http.Handler) http.Handler {
	page = http.StripPrefix(route.PagePrefix, page)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, route.PagePrefix) {
			w.Header().Set("Connection", "close") // as in fromPeer
			page.ServeHTTP(w, r)
		} else {
			peers.ServeHTTP(w, r)
		}
	})
}

// BeginLogin returns where a browser logs in at the OpenID provider.
func (g *Gateway) BeginLogin(ctx context.Context, l account.Login) (at account.Link, _ error) {
	err := g.askForPage(ctx, account.RouteBeginLogin, l, &at)
	return at, err
}

// LogIn begins a session. Of refusals only those are audited that the provider has let through: anybody could flood the log with the others.
func (g *Gateway) LogIn(ctx context.Context, l account.Login) (session account.Token, _ error) {
	err := g.askForPage(ctx, account.RouteLogIn, l, &session)
	if err == nil {
		g.auditSession("login", session)
	} else if errdefs.IsPermissionDenied(err) && g.cfg.Audit != nil {
		g.cfg.Audit.Audit(logspb.AuditEntry{Request: "POST /login", Author: "a visitor", Object: err.Error(), Status: http.StatusForbidden})
	}
	return session, err
}

// LogOut ends a session.
func (g *Gateway) LogOut(ctx context.Context, l account.Login) error {
	var session account.Token
	err := g.askForPage(ctx, account.RouteLogOut, l, &session)
	if err == nil {
		g.auditSession("logout", session)
	}
	return err
}

func (g *Gateway) auditSession(verb string, t account.Token) {
	if g.cfg.Audit != nil {
		author := api.Author{User: t.User}.String()
		g.cfg.Audit.Audit(logspb.AuditEntry{Request: "POST /" + verb, Author: author, Object: "session of " + t.User, Status: http.StatusOK})
	}
}

func (g *Gateway) askForPage(ctx context.Context, pattern string, l account.Login, into any) error {
	c := g.cfg.Cluster()
	if c == nil || c.Manager == nil {
		return dockerapi.ErrNotManager
	}
	body, _ := json.Marshal(l) // plain data
	request := &api.FeatureRequest{Route: pattern, Body: body}
	if l.Client.IsValid() {
		request.Ref = l.Client.String()
	}
	reply, err := c.Manager.Features.Write(ctx, request)
	if err != nil {
		return err
	}
	return json.Unmarshal(reply.Json, into)
}
