package metrics

import (
	"context"
	"net/url"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/feature"
	"skein/manager/feature/usage"
	"skein/manager/store/storetest"
)

type direct struct {
	api.FeaturesClient
	server *feature.Server
}

func (d direct) Read(ctx context.Context, r *api.FeatureRequest, _ ...grpc.CallOption) (*api.FeatureReply, error) {
	return d.server.Read(ctx, r)
}

func TestHistorySurvivesItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := feature.Env{Store: storetest.NewCluster(t, nil), Linearize: func(context.Context) error { return nil }}
		storetest.Commit(t, env.Store, &api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: "n", Role: api.RoleWorker, Availability: "active"}}})
		measuring := func(disk int64) *History {
			h := NewHistory(env, nil)
			h.survey = func(context.Context, map[string][]string) map[string]usage.Report {
				return map[string]usage.Report{"n": {DiskBytes: disk}}
			}
			return h
		}
		term := func(h *History, length time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), length)
			defer cancel()
			_ = h.lead(ctx)
		}
		first, second := measuring(1), measuring(2)
		time.AfterFunc(130*time.Second, func() { second.Follow(t.Context(), direct{server: feature.NewServer(env, first.Feature())}) }) // it joins late
		term(first, 270*time.Second)
		term(second, 140*time.Second)
		go term(second, time.Hour) // it is elected again
		list, err := second.list(t.Context(), feature.Request{Query: url.Values{"kind": {"node"}, "since": {"1h"}}})
		if err != nil {
			t.Fatal(err)
		}
		var got []int64
		for _, p := range list[0].Points {
			got = append(got, p.DiskBytes)
		}
		if want := []int64{1, 1, 1, 1, 2, 2, 2}; !slices.Equal(got, want) {
			t.Errorf("points by leader: %v, want %v", got, want)
		}
	})
}
