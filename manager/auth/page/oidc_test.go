package page

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"

	"skein/manager/api/account"
)

// TestProvider has the answers that the real provider of test/browser never gives. The code of a login is the ID token that it leads to.
func TestProvider(t *testing.T) {
	key, _ := rsa.GenerateKey(rand.Reader, 2048)
	otherKey, _ := rsa.GenerateKey(rand.Reader, 2048)
	provider, mux := &oidctest.Server{PublicKeys: []oidctest.PublicKey{{PublicKey: key.Public(), KeyID: "k", Algorithm: oidc.RS256}}}, http.NewServeMux()
	mux.Handle("/", provider)
	mux.HandleFunc("/token", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]string{"access_token": "a", "id_token": r.FormValue("code")})
	})
	srv := httptest.NewServer(mux)
	defer srv.Close()
	provider.SetIssuer(srv.URL)

	w := newWorld(t)
	w.addUser("admin")
	if shown := w.enable(nil, account.Page{Host: host, Issuer: srv.URL, ClientID: "skein", ClientSecret: "s"}).(account.Page); shown.ClientSecret != "" {
		t.Error("the client's secret is shown")
	}
	begun, _ := url.Parse(w.ask(nil, account.RouteBeginLogin, "", account.Login{Seed: "own"}).(account.Link).URL)
	type fields = map[string]any
	for _, c := range []struct {
		seed   string
		key    *rsa.PrivateKey
		change fields
		want   error
	}{
		{"own", key, nil, nil},
		{"own", key, fields{"email_verified": "true"}, nil},
		{"other", key, fields{"nonce": derive("other", "nonce")}, errdefs.ErrUnauthenticated},
		{"", key, nil, errdefs.ErrUnauthenticated},
		{"own", otherKey, nil, errdefs.ErrUnauthenticated},
		{"own", key, fields{"nonce": "other"}, errdefs.ErrUnauthenticated},
		{"own", key, fields{"aud": "other"}, errdefs.ErrUnauthenticated},
		{"own", key, fields{"iss": "other"}, errdefs.ErrUnauthenticated},
		{"own", key, fields{"exp": 1}, errdefs.ErrUnauthenticated},
		{"own", key, fields{"email_verified": nil}, errdefs.ErrUnauthenticated},
		{"own", key, fields{"email_verified": false}, errdefs.ErrPermissionDenied},
		{"own", key, fields{"email": "admin"}, errdefs.ErrPermissionDenied},
		{"own", key, fields{"email": "eve@example.test"}, errdefs.ErrPermissionDenied},
	} {
		t.Log(c.seed, c.change)
		all := fields{"iss": srv.URL, "aud": "skein", "sub": "1", "exp": time.Now().Add(time.Hour).Unix(), "nonce": begun.Query().Get("nonce"), "email": ann, "email_verified": true}
		maps.Copy(all, c.change)
		text, _ := json.Marshal(all)
		l := account.Login{Session: rand.Text(), Seed: c.seed, State: begun.Query().Get("state"), Code: oidctest.SignIDToken(c.key, "k", oidc.RS256, string(text))}
		if w.ask(c.want, account.RouteLogIn, "", l); w.opens(l.Session) != (c.want == nil) {
			t.Fatal("the session does not agree with the answer")
		}
	}
}
