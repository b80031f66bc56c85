package access

import (
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
)

func TestWhatARoleCovers(t *testing.T) {
	const noStack = ""
	for _, tc := range []struct {
		role, stack    string
		reads, deploys bool
	}{
		{"deploy:shop", "shop", true, true},
		{"deploy:shop", "bank", false, false},
		{"deploy:shop", noStack, false, false},
		{"deploy", "shop", true, true},
		{"deploy", noStack, false, false},
		{"read:shop", "shop", true, false},
		{"read:shop", "bank", false, false},
		{"read:shop", noStack, false, false},
		{"read", "shop", true, false},
		{"read", noStack, true, false},
		{"preview:shop", "shop", false, false},
	} {
		q := &request{user: &api.User{Name: "ann", Roles: []string{tc.role}}}
		reads := q.needRole(api.UserRead, tc.stack, "a service") == nil
		deploys := q.needRole(api.UserDeploy, tc.stack, "a service") == nil
		if reads != tc.reads || deploys != tc.deploys {
			t.Errorf("role %s in stack %q: reads %v and deploys %v, want %v and %v", tc.role, tc.stack, reads, deploys, tc.reads, tc.deploys)
		}
	}
}

func TestLogSearchesAreConfinedToStacks(t *testing.T) {
	const refused = "refused"
	for _, tc := range []struct{ roles, query, passedOn string }{
		{"read", "pattern=x", "hide-credentials=1&pattern=x"},
		{"read deploy:shop", "pattern=x", "hide-credentials=1&pattern=x&unhidden-stack=shop"},
		{"read:shop", "unhidden-stack=shop", "hide-credentials=1&stack=shop"},
		{"read:shop deploy:bank", "pattern=x", "hide-credentials=1&pattern=x&stack=shop&stack=bank&unhidden-stack=bank"},
		{"read:shop deploy:bank", "stack=bank", "hide-credentials=1&stack=bank&unhidden-stack=bank"},
		{"read:shop preview:bank", "pattern=x", "hide-credentials=1&pattern=x&stack=shop"},
		{"preview:bank", "pattern=x", refused},
		{"read:shop", "stack=bank", refused},
		{"read:shop", "stack=shop&stack=bank", refused},
		{"read:shop", "stack=", refused},
		// This role does not cover the services outside stacks, and it names no stack to search.
		{"deploy", "pattern=x", refused},
		{"deploy", "stack=shop", "hide-credentials=1&stack=shop&unhidden-stack=shop"},
	} {
		r, _, err := check(tc.roles, "", "GET /skein/logs?"+tc.query, "")
		got := r.URL.RawQuery
		if errdefs.IsPermissionDenied(err) {
			got = refused
		} else if err != nil {
			t.Fatal(err)
		}
		if got != tc.passedOn {
			t.Errorf("%s asks for %s: %s, want %s", tc.roles, tc.query, got, tc.passedOn)
		}
	}
}

func TestWhichGrantABindMountNeeds(t *testing.T) {
	for _, tc := range []struct{ name, options, allowedBy string }{
		{"writable", `"ReadOnly":false`, "path"},
		{"read-only", `"ReadOnly":true`, "path path-ro"},
		{"read-only and private", `"ReadOnly":true,"BindOptions":{"Propagation":"rprivate"}`, "path path-ro"},
		{"writable below the top", `"ReadOnly":true,"BindOptions":{"ReadOnlyNonRecursive":true}`, "path"},
		{"receives later mounts of the host", `"ReadOnly":true,"BindOptions":{"Propagation":"rslave"}`, "path"},
		{"passes its mounts to the host", `"ReadOnly":true,"BindOptions":{"Propagation":"shared"}`, ""},
	} {
		body := spec("shop_web", `"Mounts":[{"Type":"bind","Source":"/srv",`+tc.options+`}]`)
		var allowedBy []string
		for _, kind := range []string{"path", "path-ro"} {
			_, _, err := check("deploy:shop", kind+":/srv", "POST /services/create", body)
			if err == nil {
				allowedBy = append(allowedBy, kind)
			} else if !errdefs.IsPermissionDenied(err) {
				t.Fatal(err)
			}
		}
		if got := strings.Join(allowedBy, " "); got != tc.allowedBy {
			t.Errorf("%s: allowed by the grants %q, want %q", tc.name, got, tc.allowedBy)
		}
	}
}

func TestAliasesOnASharedNetwork(t *testing.T) {
	for _, tc := range []struct {
		why, service, network, alias string
		allowed                      bool
	}{
		{"any alias works on the stack's own network", "shop_web", "shop_net", "bank_web", true},
		{"it is the service's short name", "shop_web", "edge_net", "web", true},
		{"it has the stack's prefix", "shop_web", "edge_net", "shop_front", true},
		{"it is some other name", "shop_web", "edge_net", "db", false},
		{"the short name is a domain", "shop_example.com", "edge_net", "example.com", false},
		{"the short name is another stack's, as DNS compares", "shop_BANK_web", "edge_net", "BANK_web", false},
	} {
		body := `{` + named(tc.service) + `,"TaskTemplate":{"ContainerSpec":{},"Networks":[{"Target":"` + tc.network + `","Aliases":["` + tc.alias + `"]}]}}`
		_, _, err := check("deploy:shop", "network:edge_net", "POST /services/create", body)
		if tc.allowed && err != nil {
			t.Errorf("%s: %v", tc.why, err)
		}
		if !tc.allowed && !errdefs.IsPermissionDenied(err) {
			t.Errorf("%s: %v, want it denied", tc.why, err)
		}
	}
}
