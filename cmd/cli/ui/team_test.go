package ui

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/account"
)

// cluster lets anybody log in as a reader, and keeps the last session.
type cluster struct {
	Manager
	Logins
	host, session string
}

func (c *cluster) Settings() account.Page { return account.Page{Host: c.host} }

func (c *cluster) LogIn(_ context.Context, l account.Login) (account.Token, error) {
	c.session = l.Session
	return account.Token{ExpiresAt: time.Now().Add(time.Hour)}, nil
}

func (c *cluster) Visitor(_ context.Context, session string) (*api.User, error) {
	if session != c.session {
		return nil, errdefs.ErrUnauthenticated
	}
	return &api.User{Name: "bob", Roles: []string{api.UserRead}}, nil
}

func TestTeam(t *testing.T) {
	c := &cluster{host: "skein.example.test"}
	b := &browser{page: ForTeam(c, c, echoServer(t).docker.DaemonHost()), header: http.Header{"Origin": {"https://" + c.host}}}
	cookie := b.login("link")
	if cookie == nil || !strings.HasPrefix(cookie.Name, "__Host-") || !cookie.Secure || !cookie.HttpOnly || cookie.SameSite != http.SameSiteStrictMode {
		t.Fatalf("cookie %v", cookie)
	}
	check := func(line, change string, code int, want string) {
		t.Helper()
		if w := b.do(line, change, `{"Stack":"shop"}`); w.Code != code || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s with %q: %d %.200s, want %d %s", line, change, w.Code, w.Body, code, want)
		}
	}
	check("GET /api/nodes", account.TokenHeader+": root", 200, "/nodes token="+c.session+" session=[]")
	check("POST /compose", "", 403, "deploy:shop")
	check("POST /builds", "", 404, "")
	check("POST /api/skein/tokens/create", "", 405, "")
	check("POST /login", "Origin: https://app.example.test", 403, "origin")
	check("POST /login/begin", "Origin: ", 403, "origin")
	for _, pattern := range append(slices.Collect(maps.Keys(clusterRoutes())), "POST /compose", "POST /env", "POST /logout", "GET /standing") {
		line := strings.ReplaceAll(pattern, "{id}", "a")
		check(line, "Cookie: ", 401, "not logged in")
		check(line, keyName+": ", 401, "session")
		check(line, "Origin: https://app.example.test", 403, "origin")
		check(line, "Origin: http://"+c.host, 403, "origin")
		check(line, "Host: app.example.test", 404, "host")
	}
	c.host = ""
	check("GET /", "", 404, "not served")
}
