package gateway

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"skein/agent/api/skeinapi"
	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/api/endpoint"
)

func TestHandlerAsksWithTheCallersRights(t *testing.T) {
	g := (&witness{}).gateway(api.RoleManager)
	g.cfg.API = http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	var got string
	g.cfg.Handlers[(*endpoint.Row)(endpoint.AwaitChange)] = func(r skeinapi.Request) {
		req, _ := http.NewRequestWithContext(context.Background(), http.MethodGet, "http://skein"+r.Query.Get("path"), nil)
		req.Header.Set(account.TokenHeader, "admin") // counts for nothing
		resp, err := (&http.Client{Transport: r.Caller}).Do(req)
		if err != nil {
			got = err.Error()
			return
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		got = fmt.Sprintf("%d %s", resp.StatusCode, body)
	}
	for _, tc := range []struct{ token, path, want string }{
		{"read:bank", "/skein/whoami", `200 {"Name":"read:bank"`},
		{"read:bank", "/skein/users", "403"},
		{"read:bank", "/skein/deploys", "200 []"},
		{"read:shop", "/skein/deploys", `"Stack":"shop"`},
		{"admin", "/skein/users", "200 []"},
		{"admin", "/info", "cut short"},
	} {
		r := httptest.NewRequest(http.MethodGet, "/skein/changes?path="+tc.path, nil)
		r.Header.Set(account.TokenHeader, tc.token)
		got = ""
		g.Socket().ServeHTTP(httptest.NewRecorder(), r)
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s for %s: got %s, want %s", tc.path, tc.token, got, tc.want)
		}
	}
}
