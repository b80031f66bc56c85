package daemon

import (
	"net/http/httptest"
	"strings"
	"testing"
)

func TestChangesSomething(t *testing.T) {
	for _, c := range []struct {
		name string
		want bool
	}{
		{"GET /skein/backup", false},
		{"HEAD /_ping", false},
		{"POST /skein/stacks/shop/check", false},
		{"POST /skein/stacks/shop/rollback?plan=1", false},
		{"POST /skein/backups/plan", false},
		{"POST /skein/backups/get", false},
		{"POST /v1.50/containers/web/wait", false},
		{"POST /skein/stacks/shop/rollback", true},
		{"POST /skein/stacks/plan/apply", true},
		{"POST /grpc", true},
		{"PUT /v1.50/containers/web/archive", true},
		{"DELETE /v1.50/services/auth", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			method, target, _ := strings.Cut(c.name, " ")
			if got := changesSomething(httptest.NewRequest(method, target, nil)); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}
