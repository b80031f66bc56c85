package access

import (
	"testing"

	"github.com/containerd/errdefs"
)

func TestRefusalsSayWhoMay(t *testing.T) {
	serviceInNoStack := `{"Name":"web","TaskTemplate":{"ContainerSpec":{}}}`
	for _, tc := range []struct{ request, body, want string }{
		{"GET /skein/audit", "", "only admins can read the audit log, and user ann is not an admin"},
		{"GET /swarm", "", "only admins can manage the cluster and its join tokens, and user ann is not an admin"},
		{"GET /system/df", "", "only admins can make the request GET /v1.50/system/df, and user ann is not an admin"},
		{"POST /containers/shop_web/exec", `{"Privileged":true}`, "only admins can exec with --privileged, and user ann is not an admin"},
		{"DELETE /services/bank_web", "", "user ann may not do this with service bank_web: that needs the role deploy:bank"},
		{
			"POST /services/create", serviceInNoStack,
			"user ann may not do this with service web: it is in no stack (label com.docker.stack.namespace), so that needs the role admin",
		},
		{
			"POST /services/create", spec("shop_web", hostMount),
			`user ann may not use path "/srv": an admin allows it with: skein user update ann --grant-add path:/srv`,
		},
	} {
		_, _, err := check("deploy:shop", "", tc.request, tc.body)
		if !errdefs.IsPermissionDenied(err) || err.Error() != tc.want {
			t.Errorf("%s:\n got %v\nwant %s", tc.request, err, tc.want)
		}
	}
}
