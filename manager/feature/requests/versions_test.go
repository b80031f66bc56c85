package requests

import (
	"context"
	"fmt"
	"testing"

	"skein/manager/api"
	"skein/manager/api/requestspb"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestSumsKeepVersionsApart(t *testing.T) {
	st := storetest.NewCluster(t, nil)
	for i, image := range []string{"v1", "v1", "v2", "v1"} {
		const spec = `{"Name":"web","Mode":{"Replicated":{"Replicas":%d}},"TaskTemplate":{"ContainerSpec":{"Image":%q}}}`
		record := &api.ServiceRecord{Id: "web", SpecJson: fmt.Appendf(nil, spec, i+1, image)}
		storetest.Commit(t, st, &api.Change{Kind: &api.Change_PutService{PutService: record}})
	}

	for _, test := range []struct {
		name      string
		query     string
		revisions []uint64 // of one request each
		want      string
	}{
		{name: "one revision", revisions: []uint64{3}, want: "[0:1]"},
		{name: "scaled", revisions: []uint64{1, 2}, want: "[0:2]"},
		{name: "one version sheds requests", revisions: []uint64{0, 1, 2}, want: "[0:3]"},
		{name: "released", revisions: []uint64{1, 2, 3}, want: "[1:2 3:1]"},
		{name: "released, and sheds requests", revisions: []uint64{0, 2, 3}, want: "[0:1 2:1 3:1]"},
		{name: "rolled back", revisions: []uint64{2, 3, 4}, want: "[2:2 3:1]"},
		{name: "a node invents a revision", revisions: []uint64{1, 99}, want: "[0:2]"},
		{name: "a node names a service of another stack", query: "&stack=bank", revisions: []uint64{2, 3}, want: "[0:2]"},
	} {
		t.Run(test.name, func(t *testing.T) {
			q, err := prepare("by=path" + test.query)
			if err != nil {
				t.Fatal(err)
			}

			ask := func(_ context.Context, n *store.Node, _ *requestspb.Query) (*requestspb.Reply, error) {
				g := &requestspb.Group{Key: "/cart", Requests: 1, ServiceId: "web", Revision: test.revisions[n.Index]}
				return &requestspb.Reply{Groups: []*requestspb.Group{g}}, nil
			}

			var got []string
			for _, sum := range gather(t.Context(), q, nodes(len(test.revisions)), ask, specsInHistory(st)).Sums {
				got = append(got, fmt.Sprint(sum.Revision, ":", sum.Requests))
			}
			expect(t, "revisions and requests", got, test.want)
		})
	}
}
