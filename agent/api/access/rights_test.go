package access

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
)

// TestRightsAgreeWithTheChecks makes the requests that each right stands for.
func TestRightsAgreeWithTheChecks(t *testing.T) {
	cluster := Cluster{
		Control: control{}, Features: leader{},
		Stacks:        func() map[string]string { return map[string]string{"id-shop_web": "shop"} },
		DriverVolumes: func() []mount.Mount { return nil },
	}

	for _, test := range []struct {
		name, role, grant string
		wantServices      []string
	}{
		{name: "a reader", role: "read"},
		{name: "the deployer of another stack", role: "deploy:bank"},
		{name: "a maker of previews", role: "preview:shop"},
		{name: "a deployer without the grant", role: "deploy:shop", wantServices: []string{"shop_web"}},
		{name: "a deployer with the grant", role: "deploy:shop", grant: "path:/srv", wantServices: []string{"shop_web", "shop_agent"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			user := &api.User{Name: "ann", Roles: strings.Fields(test.role), Grants: []string{test.grant}}
			all, err := RightsOf(httptest.NewRequest(http.MethodGet, "/skein/whoami", nil), user, cluster, "shop")
			if err != nil {
				t.Fatal(err)
			}

			if want := test.role != "read"; all.Confined != want {
				t.Errorf("confined is %v, want %v", all.Confined, want)
			}

			rights := all.Stack
			if !slices.Equal(rights.Services, test.wantServices) {
				t.Errorf("services %v, want %v", rights.Services, test.wantServices)
			}

			for _, request := range []struct {
				line, body string
				offered    bool
			}{
				{"GET /skein/stacks/shop/file", "", rights.Deploy},
				{"POST /skein/stacks/shop/stop", "", rights.Change},
				{"POST /skein/stacks/shop/variables", `{"Unset":["A"]}`, rights.Change},
				{"DELETE /skein/previews/shop--pr-1", "", rights.Preview},
				{"POST /skein/cron/shop_web/run", "", slices.Contains(rights.Services, "shop_web")},
				{"POST /skein/cron/shop_agent/run", "", slices.Contains(rights.Services, "shop_agent")},
				{"POST /containers/shop_agent/exec", "{}", slices.Contains(rights.Services, "shop_agent")},
				{"POST /skein/backups/run", `{"Stack":"shop"}`, rights.BackUp},
				{"POST /skein/backups/run", `{"Volumes":["shop_pg"]}`, slices.Contains(rights.Volumes, "shop_pg")},
				{"POST /skein/secrets/shop_shared/update", "", rights.Deploy && !slices.Contains(rights.Protected, "id-shop_shared")},
			} {
				if _, _, err := check(test.role, test.grant, request.line, request.body); (err == nil) != request.offered {
					t.Errorf("%s %s: offered is %v, and the check says %v", request.line, request.body, request.offered, err)
				}
			}
		})
	}
}
