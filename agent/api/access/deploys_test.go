package access

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/imageowner"
	"skein/manager/api/project"
	"skein/manager/api/stackvolume"
)

// leader has the services of control. Its fallback, and the revision to which every rollback leads, have a host path.
type leader struct{ api.FeaturesClient }

func (leader) Read(_ context.Context, r *api.FeatureRequest, _ ...grpc.CallOption) (*api.FeatureReply, error) {
	if list, ok := leaderLists[r.Route]; ok {
		return &api.FeatureReply{Json: []byte(list)}, nil
	}
	if r.Route == imageowner.RouteLookUp {
		return &api.FeatureReply{Json: []byte(imageOwners)}, nil
	}
	if r.Route == project.RouteExposed {
		return exposedValues(r.Ref)
	}
	if r.Route == project.RouteSettle {
		return settledPaths(r.Body)
	}
	switch r.Query {
	case "cancel=shop.8", "abort=id-shop_canary":
		return &api.FeatureReply{Json: fmt.Appendf(nil, `{"Return":{"Specs":[%s]}}`, spec("shop_web", hostMount))}, nil
	case "cancel=shop.9":
		return &api.FeatureReply{Json: fmt.Appendf(nil, `{"Specs":[%s],"Return":{"Data":["id-shop_script"]}}`,
			spec("shop_agent", hostMount+`,"Configs":[{"ConfigID":"id-shop_script"}]`))}, nil
	}
	return &api.FeatureReply{Json: fmt.Appendf(nil, `{"Digest":"seen","To":7,"Specs":[%s,%s],"Fallback":[%s],"Target":{"Services":[{"Spec":%[3]s}]},"Outside":[%[4]s]}`,
		spec("shop_web", `"Image":"a.example/app"`), spec("shop_agent", hostMount+`,"Configs":[{"ConfigID":"id-shop_script"}]`), spec("shop_web", hostMount),
		spec("bank_web", `"Secrets":[{"SecretID":"id-shop_shared"}]`))}, nil
}

// refusedInProject repeats a refused request as a part of a project.
func refusedInProject(t *testing.T, line, body, grant string) {
	switch {
	case line == "POST /services/create" && !strings.Contains(body, `}},"Networks"`), strings.HasPrefix(line, "POST /services/shop_") && !strings.Contains(line, "rollback"):
		body = `{"Services":[{"Spec":` + body + `}]}`
	case strings.HasPrefix(line, "POST /secrets/"):
		body = `{"Secrets":[` + body + `]}`
	case line == "POST /networks/create":
		body = `{"Networks":[` + strings.Replace(body, "shop_net", "shop_absent", 1) + `]}`
	default:
		return
	}
	for _, line := range []string{"POST /skein/stacks/shop/plan", "POST /skein/stacks/shop/apply"} {
		if _, _, err := check("deploy:shop read", "", line, body); !errdefs.IsPermissionDenied(err) {
			t.Errorf("%s %s: %v, want it denied", line, body, err)
		}
		if _, _, err := check("deploy:shop", grant, line, body); grant != "" && err != nil {
			t.Errorf("%s with %s: %v", line, grant, err)
		}
	}
}

func TestContentThatOthersRun(t *testing.T) {
	for _, tc := range []struct {
		object, role, grant string
		allowed             bool
	}{
		{"configs/shop_script", "deploy:shop", "", false}, {"configs/shop_script", "deploy:shop", "path:/srv", true},
		{"secrets/shop_shared", "deploy:shop", "secret:shop_shared", false}, {"secrets/shop_shared", "deploy", "secret:shop_shared", true},
		{"secrets/shop_key", "deploy:shop", "", true},
	} {
		for _, verb := range []string{"/update", "/rollback"} {
			if _, _, err := check(tc.role, tc.grant, "POST /skein/"+tc.object+verb, "{}"); (err == nil) != tc.allowed || errdefs.IsPermissionDenied(err) == tc.allowed {
				t.Errorf("%v %s: %v", tc, verb, err)
			}
		}
	}
}

func TestProjects(t *testing.T) {
	web := func(container string) string { return `"Services":[{"Spec":` + spec("shop_web", container) + `}]` }
	for _, tc := range []struct{ verb, body, grant, passedOn string }{
		{"apply", web(`"Secrets":[{"SecretName":"bank_key"}]`), "secret:bank_key", `"SecretID":"id-bank_key"`},
		{"apply", `"Prune":true`, "path:/srv", `"Prune":true,"Checked"`},
		{"rollback", ``, "path:/srv", `"To":7,"Checked":"seen"`},
		{"apply", `"Checked":"mine","Protected":""`, "", `"NoRollback":true,"Checked":"seen","Protected":"id-shop_script id-shop_shared"`},
		{"apply", web(`"Image":"b.example/app"`), "", `"RegistryAuth":"e30="`},
		{"apply", web(`"Mounts":[{"Type":"volume","Source":"shop_data"}]`), "", stackvolume.Label},
		{"apply", web(`"Secrets":[{"SecretName":"shop_key"}]`) + `,"Secrets":[{` + named("shop_key") + `}]`, "", `"SecretID":""`},
		{"apply", `"Networks":[{` + named("shop_net") + `,"Ingress":true}]`, "", `{"Services":null,"NoRollback"`},
	} {
		line, body := "POST /skein/stacks/shop/"+tc.verb, "{"+tc.body+"}"
		if _, _, err := check("deploy:shop", "", line, body); tc.grant != "" && !errdefs.IsPermissionDenied(err) {
			t.Errorf("%s %s: %v, want it denied", line, body, err)
		}
		r, _, err := check("deploy:shop", tc.grant, line, body)
		if got, _ := io.ReadAll(r.Body); err != nil || !strings.Contains(string(got), tc.passedOn) {
			t.Errorf("%s %s: %v, %s; want %s", line, body, err, got, tc.passedOn)
		}
	}
	for id, allowed := range map[string]bool{"shop.7": true, "shop.eu.7": false, "bank.7": false, "shop": false} {
		if _, _, err := check("deploy:shop", "", "POST /skein/deploys/"+id+"/cancel", ""); (err == nil) != allowed {
			t.Errorf("cancel %s: %v", id, err)
		}
	}
}

func TestStopAndStartNeedWhatScalingNeeds(t *testing.T) {
	for _, c := range []struct {
		name, role, grant string
		allowed           bool
	}{
		{name: "a deployer with the grants", role: "deploy:shop", grant: "path:/srv", allowed: true},
		{name: "a deployer without them", role: "deploy:shop"},
		{name: "a deployer of another stack", role: "deploy:bank", grant: "path:/srv"},
		{name: "a reader", role: "read", grant: "path:/srv"},
		{name: "a user of previews", role: "preview:shop", grant: "path:/srv"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, verb := range []string{"stop", "start"} {
				_, _, err := check(c.role, c.grant, "POST /skein/stacks/shop/"+verb, "")
				if (err == nil) != c.allowed || errdefs.IsPermissionDenied(err) == c.allowed {
					t.Errorf("%s: %v", verb, err)
				}
			}
		})
	}
}
