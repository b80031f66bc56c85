package access

import (
	"net/http/httptest"
	"testing"
)

func TestRouteOfDockersPaths(t *testing.T) {
	for _, tc := range []struct {
		method, path string
		want         Route
	}{
		{"GET", "/v1.55/containers/web/logs", Route{Version: "/v1.55", Kind: "containers", Ref: "web", Verb: "/logs"}},
		{"GET", "/containers/json", Route{Kind: "containers", Verb: "/json"}},
		{"GET", "/containers/json/json", Route{Kind: "containers", Ref: "json", Verb: "/json"}},
		{"POST", "/services/create", Route{Kind: "services", Verb: "/create"}},
		{"DELETE", "/services/create", Route{Kind: "services", Ref: "create"}},
		{"GET", "/networks/", Route{Kind: "networks"}},
		{"GET", "/images/registry.example/shop/web/json", Route{Kind: "images", Ref: "registry.example/shop/web", Verb: "/json"}},
		// A router would clean these paths, and then serve another route than the one that was checked.
		{"GET", "/nodes/../swarm", Route{}},
		{"GET", "/services/web//logs", Route{}},
	} {
		if got := RouteOf(httptest.NewRequest(tc.method, tc.path, nil)); got != tc.want {
			t.Errorf("%s %s: %+v, want %+v", tc.method, tc.path, got, tc.want)
		}
	}
}
