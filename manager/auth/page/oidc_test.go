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
	for _, name := range []string{"admin", "Kim@example.test", "bob@example.test", "Bob@example.test"} {
		w.addUser(name)
	}
	if shown := w.enable(nil, account.Page{Host: host, Issuer: srv.URL, ClientID: "skein", ClientSecret: "s"}).(account.Page); shown.ClientSecret != "" {
		t.Error("the client's secret is shown")
	}
	begun, _ := url.Parse(w.ask(nil, account.RouteBeginLogin, "", account.Login{Seed: "own"}).(account.Link).URL)
	type fields = map[string]any
	loginWith := func(seed string, key *rsa.PrivateKey, change fields) account.Login {
		all := fields{"iss": srv.URL, "aud": "skein", "sub": "1", "exp": time.Now().Add(time.Hour).Unix(), "nonce": begun.Query().Get("nonce"), "email": ann, "email_verified": true}
		maps.Copy(all, change)
		text, _ := json.Marshal(all)
		return account.Login{Session: rand.Text(), Seed: seed, State: begun.Query().Get("state"), Code: oidctest.SignIDToken(key, "k", oidc.RS256, string(text))}
	}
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
		l := loginWith(c.seed, c.key, c.change)
		if w.ask(c.want, account.RouteLogIn, "", l); w.opens(l.Session) != (c.want == nil) {
			t.Fatal("the session does not agree with the answer")
		}
	}

	const nobody = ""
	for _, c := range []struct {
		name            string
		change          fields
		trustUnverified bool
		user            string
	}{
		{"Entra ID", fields{"email_verified": nil, "xms_edov": true}, false, ann},
		{"Entra ID, as a string", fields{"email_verified": nil, "xms_edov": "1"}, false, ann},
		{"Entra ID, a foreign domain", fields{"email_verified": nil, "xms_edov": false}, false, nobody},
		{"Entra ID without its claim, trusted", fields{"email_verified": nil}, true, ann},
		{"claims that disagree", fields{"email_verified": false, "xms_edov": true}, false, nobody},
		{"Authentik, trusted", fields{"email_verified": false}, true, ann},
		{"Authentik", fields{"email_verified": false}, false, nobody},
		{"no address, trusted", fields{"email": "admin"}, true, nobody},
		{"capitals at the provider", fields{"email": "Ann@Example.test"}, false, ann},
		{"capitals in the cluster", fields{"email": "kim@example.test"}, false, "Kim@example.test"},
		{"the Kelvin sign", fields{"email": "\u212aim@example.test"}, false, nobody},
		{"two users, one exact", fields{"email": "Bob@example.test"}, false, "Bob@example.test"},
		{"two users, none exact", fields{"email": "BOB@example.test"}, false, nobody},
	} {
		t.Log(c.name)
		w.enable(nil, account.Page{Host: host, Issuer: srv.URL, ClientID: "skein", TrustUnverified: c.trustUnverified})
		l := loginWith("own", key, c.change)
		if c.user == nobody {
			w.ask(errdefs.ErrPermissionDenied, account.RouteLogIn, "", l)
		} else if session := w.ask(nil, account.RouteLogIn, "", l).(account.Token); session.User != c.user {
			t.Errorf("%s: logged in as %s, want %s", c.name, session.User, c.user)
		}
	}

	// Logins that succeed are not limited: a whole office may have one address.
	for range 2 * allowedFailures {
		w.ask(nil, account.RouteLogIn, "192.0.2.1", loginWith("own", key, nil))
	}
}
