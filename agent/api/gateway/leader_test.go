package gateway

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"skein/agent/api/access"
	"skein/manager/api"
	"skein/manager/api/account"
)

// shopLeader has one service and its deployer, and answers a feature's route with the reference that it got.
type shopLeader struct {
	api.UsersClient
	api.ControlClient
	api.FeaturesClient
}

func (shopLeader) Authenticate(context.Context, *api.Proof, ...grpc.CallOption) (*api.User, error) {
	return &api.User{Name: "ann", Roles: []string{"deploy:shop"}}, nil
}

func (shopLeader) GetService(context.Context, *api.GetRequest, ...grpc.CallOption) (*api.Object, error) {
	return &api.Object{Json: []byte(`{"ID":"checked","Spec":{"Name":"shop_web","Labels":{"` + api.StackLabel + `":"shop"}}}`)}, nil
}

func (shopLeader) Write(_ context.Context, r *api.FeatureRequest, _ ...grpc.CallOption) (*api.FeatureReply, error) {
	return &api.FeatureReply{Json: []byte(`"` + r.Ref + `"`)}, nil
}

func TestLeaderGetsTheIDThatWasChecked(t *testing.T) {
	g, c := newNode("manager", ok)
	c.Manager.Users, c.Manager.Control, c.Manager.Features = shopLeader{}, shopLeader{}, shopLeader{}
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/skein/decisions/shop_web/freeze", nil)
	r.Header.Set(account.TokenHeader, "good")
	g.Socket().ServeHTTP(w, r)
	if got := strings.TrimSpace(w.Body.String()); got != `"checked"` {
		t.Errorf("the leader got %s", got)
	}
}

func TestFilesOfVolumesAreAudited(t *testing.T) {
	for path, want := range map[string]bool{"/v1.50/skein/volumes/db/file": true, "/skein/volumes/db/files": false, "/services/file": false} {
		r := httptest.NewRequest(http.MethodGet, path, nil)
		if got := (&call{r: r, route: access.RouteOf(r)}).changes(); got != want {
			t.Errorf("%s is audited: %v, want %v", path, got, want)
		}
	}
}
