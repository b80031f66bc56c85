package gateway

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
)

func TestHistoryAndAuditLogGetTheSameClaim(t *testing.T) {
	for _, tc := range []struct{ user, header, want string }{
		{"", "ann@laptop", "ann@laptop"},
		{"", "user bob", "user_bob"},
		{"", "", ""},
		{"bob", "ann@laptop", ""},
	} {
		c := &call{r: httptest.NewRequest(http.MethodPost, "/?key=1&"+project.QueryClaim+"=other", nil)}
		c.r.Header.Set(project.ClaimHeader, tc.header)
		c.setAuthor(api.Author{User: tc.user, Node: "a"})
		c.passClaimOn()
		query := c.r.URL.Query()
		if c.claim() != tc.want || query.Get(project.QueryClaim) != tc.want || query.Get("key") != "1" {
			t.Errorf("%+v: claim %q, query %v", tc, c.claim(), query)
		}
	}
}
