package access

import (
	"testing"

	"github.com/containerd/errdefs"
)

func TestOnlyDeployersListRequests(t *testing.T) {
	const refused = "refused"
	for _, tc := range []struct{ name, roles, query, passedOn string }{
		{"a reader of all", "read", "", refused},
		{"a reader of the stack", "read:shop", "stack=shop", refused},
		{"a role for previews, without any", "preview:bank", "stack=bank", refused},
		{"a deployer", "read read:bank deploy:shop", "name=x", "name=x&only-stacks=true&stack=shop"},
		{"a deployer who names a stack", "deploy:shop deploy:bank", "stack=bank", "only-stacks=true&stack=bank"},
		{"a stack that is only read", "deploy:shop read:bank", "stack=shop&stack=bank", refused},
		{"outside stacks", "deploy read", "stack=", refused},
		{"a deployer of all", "deploy deploy:shop", "only-stacks=false", "only-stacks=true"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r, _, err := check(tc.roles, "", "GET /skein/requests?"+tc.query, "")
			got := r.URL.RawQuery
			if errdefs.IsPermissionDenied(err) {
				got = refused
			} else if err != nil {
				t.Fatal(err)
			}

			if got != tc.passedOn {
				t.Errorf("got %s, want %s", got, tc.passedOn)
			}
		})
	}
}
