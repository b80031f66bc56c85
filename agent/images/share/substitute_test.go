package share

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/imagecheck"
	"skein/manager/api/specfields"
)

// oneService is a cluster whose service got its releases of web:1 at the seconds 10, 20 and so on.
type oneService struct {
	api.ControlClient
	releases []string
}

func (s oneService) spec(i int) []byte {
	return fmt.Appendf(nil, `{"TaskTemplate":{"ContainerSpec":{"Image":"web:1@%s"}}}`, digest.FromString(s.releases[i]))
}

func (s oneService) ListServices(context.Context, *api.ListRequest, ...grpc.CallOption) (*api.Objects, error) {
	if len(s.releases) == 0 {
		return &api.Objects{}, nil
	}
	return &api.Objects{Json: [][]byte{fmt.Appendf(nil, `{"Spec":%s}`, s.spec(len(s.releases)-1))}}, nil
}

func (s oneService) ListRevisions(context.Context, *api.RevisionsRequest, ...grpc.CallOption) (*api.Objects, error) {
	reply := &api.Objects{}
	for i := range slices.Backward(s.releases) {
		changes := specfields.History(s.spec(max(i-1, 0)), s.spec(i), nil)
		object, _ := json.Marshal(endpoint.Revision{CreatedAt: time.Unix(int64(i+1)*10, 0), Changes: changes})
		reply.Json = append(reply.Json, object)
	}
	return reply, nil
}

func historyOf(releases []string, pulledAt int64) History {
	return History{
		LocalTag: func(context.Context, string) (time.Time, bool) { return time.Unix(pulledAt, 0), true },
		Control:  func(context.Context) (api.ControlClient, error) { return oneService{releases: releases}, nil },
	}
}

func TestOlderCopyNeverReplacesTheDeployedImage(t *testing.T) {
	for _, c := range []struct {
		name     string
		releases []string
		pulled   string
		pulledAt int64
		want     string
	}{
		{"first deploy", nil, "1", 5, "1"},
		{"pulled before the service existed", []string{"2"}, "1", 5, "2"},
		{"pulled before the last release", []string{"1", "2"}, "1", 15, "2"},
		{"pulled since", []string{"1", "2"}, "3", 25, "3"},
		{"pulled, then scaled", []string{"1", "1"}, "2", 15, "2"},
		{"pulled, deployed and rolled back", []string{"1", "2", "1"}, "2", 15, "2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			node := own{meanings: meanings{here: digest.FromString(c.pulled)}}
			got, err := New(&leader{}, nil).Named(node, historyOf(c.releases, c.pulledAt)).Distribution(t.Context(), "web:1", nil)
			if err != nil || got.Descriptor.Digest != digest.FromString(c.want) {
				t.Errorf("got %s, %v; want release %s", got.Descriptor.Digest, err, c.want)
			}
			if got.Descriptor.Annotations[imagecheck.AnnotationCause] != string(imagecheck.Unavailable) {
				t.Errorf("the registry's failure is hidden: %v", got.Descriptor.Annotations)
			}
		})
	}
}
