package gateway

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"skein/manager/api"
	"skein/manager/api/account"
)

func TestSessionsHaveTheirOwnWayIn(t *testing.T) {
	for name, tc := range map[string]struct {
		way   func(*Gateway) http.Handler
		kind  string
		token []string
		want  int
	}{
		"session":                     {(*Gateway).Sessions, api.ProofSession, []string{"good"}, 200},
		"nothing":                     {(*Gateway).Sessions, api.ProofSession, nil, 401},
		"link":                        {(*Gateway).Sessions, api.ProofLink, []string{"good"}, 401},
		"session at the usual socket": {(*Gateway).Socket, api.ProofSession, []string{"good"}, 401},
	} {
		g, c := newNode("manager", ok)
		c.Manager.Users = users{proof: api.NewProof(tc.kind, []byte("good"))}
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/services", nil)
		r.Header[account.TokenHeader] = tc.token
		if tc.way(g).ServeHTTP(w, r); w.Code != tc.want {
			t.Errorf("%s: status %d, want %d", name, w.Code, tc.want)
		}
	}
}
