package routes

import (
	"slices"
	"testing"
	"testing/synctest"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
)

func TestNodesThatIgnoreOptionsAreNamed(t *testing.T) {
	named := []string{"b: an older version ignores max-concurrency and buffer-uploads"}
	tests := []struct {
		name        string
		route       route.Route
		olderServes string
		want        []string
	}{
		{"a queue", route.Route{MaxConcurrency: 1}, "on", named},
		{"buffered uploads", route.Route{BufferUploads: true}, "on", named},
		{"response headers", route.Route{ResponseHeaders: map[string]string{"Server": ""}}, "on", []string{"b: an older version ignores response-headers"}},
		{"neither", route.Route{}, "on", nil},
		{"the older node serves no routes", route.Route{MaxConcurrency: 1}, "off", nil},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, depose := leading(t)
				defer depose()
				changeNode(t, p.env.Store, nodeA, func(n *api.NodeRecord) { n.FeatureLevel = api.LevelQueues })
				changeNode(t, p.env.Store, nodeB, func(n *api.NodeRecord) {
					n.FeatureLevel = api.LevelQueues - 1
					n.Labels = labelled(test.olderServes)
				})

				list := []route.Status{{Route: test.route}}
				p.env.Store.View(func(tx store.ReadTx) { showIgnoredOptions(tx, list) })
				if !slices.Equal(list[0].Problems, test.want) {
					t.Errorf("got %q, want %q", list[0].Problems, test.want)
				}
			})
		})
	}
}
