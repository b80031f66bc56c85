package gateway

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"skein/agent/api/access"
	"skein/manager/api"
	"skein/manager/api/project"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

func TestRecognizesStackDeploy(t *testing.T) {
	ofShop := "?filters=" + url.QueryEscape(`{"label":{"`+api.StackLabel+`=shop":true}}`)
	for command, requests := range map[string][]string{ // the leader hears of those with a +
		"stack deploy":         {"GET /networks" + ofShop, "+POST /networks/create", "GET /secrets", "GET /services" + ofShop, "+GET /distribution/a/json", "+POST /services/a/update", "GET /services/a"},
		"stack deploy --prune": {"GET /services" + ofShop, "+DELETE /services/a"},
		"stack rm":             {"GET /services" + ofShop, "GET /networks" + ofShop, "GET /secrets" + ofShop, "GET /configs" + ofShop, "DELETE /services/a", "DELETE /networks/a"},
		"one after another":    {"GET /services" + ofShop, "HEAD /_ping", "POST /services/a/update"},
		"service scale":        {"GET /services/a", "POST /services/a/update"},
		"two, through a proxy": {"GET /services" + ofShop, "POST /services/a/update?registryAuthFrom=spec"},
	} {
		g := New(Config{})
		for _, line := range requests {
			line, want := strings.CutPrefix(line, "+")
			method, path, _ := strings.Cut(line, " ")
			r := httptest.NewRequest(method, path, nil)
			r.Header.Set("User-Agent", "Docker-Client/29.0.0 (linux)")
			if d, got := g.stackDeploys.observe(&call{r: r, route: access.RouteOf(r)}); got != want || got && d.stack != "shop" {
				t.Errorf("%s: %s: %v for stack %q", command, line, got, d.stack)
			}
		}
	}
}

// strictLeader wants the images a and b verified.
type strictLeader struct{ api.FeaturesClient }

func (strictLeader) Write(_ context.Context, r *api.FeatureRequest, _ ...grpc.CallOption) (*api.FeatureReply, error) {
	query, _ := url.ParseQuery(r.Query)
	for _, image := range []string{"a", "b"} {
		if !slices.Contains(query[project.QueryVerified], image) {
			return nil, reason.ImageRefused.About(image).Mark(errkind.Denied("the policy wants a signature"))
		}
	}
	return &api.FeatureReply{}, nil
}

func TestImagesOfAProjectAreVerified(t *testing.T) {
	const body = `{"Services":[{"Spec":{"TaskTemplate":{"ContainerSpec":{"Image":"b"}}}},{"Spec":{"TaskTemplate":{"ContainerSpec":{"Image":"a"}}}}]}`
	for _, signed := range [][]string{{"a", "b"}, {"a"}} {
		r := httptest.NewRequest(http.MethodPost, "/skein/stacks/shop/apply?verified=b", strings.NewReader(body))
		c := &call{r: r, route: access.RouteOf(r), Config: &Config{VerifyImage: func(_ context.Context, spec []byte, _ string) (string, error) {
			for _, image := range signed {
				if strings.Contains(string(spec), `"`+image+`"`) {
					return image, nil
				}
			}
			return "", errkind.Denied("not signed")
		}}}
		c.cluster = &Cluster{Manager: &Manager{Features: strictLeader{}}}
		if _, err := askLeader(t.Context(), c); (err == nil) != (len(signed) == 2) {
			t.Errorf("signed %v: %v", signed, err)
		}
	}
}
