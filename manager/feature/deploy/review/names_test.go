package review

import (
	"slices"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
)

func TestNameClashes(t *testing.T) {
	on := func(stack, network string, aliases ...string) *store.Service {
		spec := &swarm.ServiceSpec{}
		spec.Labels = map[string]string{api.StackLabel: stack}
		spec.TaskTemplate.Networks = []swarm.NetworkAttachmentConfig{{Target: network, Aliases: aliases}}
		return &store.Service{Spec: spec}
	}
	type services = []*store.Service
	resolved := []nameClash{{name: "db", networkID: "proxy", otherStack: "staging"}}
	ambiguous := []nameClash{{name: "db", networkID: "proxy", otherStack: "staging", ambiguous: true}}
	for _, tt := range []struct {
		name     string
		services services
		want     []nameClash
	}{
		{"no shared network", services{on("shop", "a", "db"), on("staging", "b", "db")}, nil},
		{"both private", services{on("shop", "a", "db"), on("staging", "b", "db"), on("shop", "proxy"), on("staging", "proxy")}, nil},
		{"different names", services{on("shop", "proxy", "db"), on("staging", "proxy", "web")}, nil},
		{"a clash of two other stacks", services{on("shop", "proxy"), on("blog", "proxy", "db"), on("staging", "proxy", "db")}, nil},
		{"theirs is shared", services{on("shop", "a", "db"), on("shop", "proxy"), on("staging", "proxy", "db")}, resolved},
		{"ours is shared", services{on("shop", "proxy", "db"), on("staging", "proxy"), on("staging", "b", "db")}, resolved},
		{"both are shared", services{on("shop", "proxy", "db"), on("staging", "proxy", "DB")}, ambiguous},
		{"the worst of two", services{on("shop", "proxy", "db"), on("blog", "proxy"), on("blog", "b", "db"), on("staging", "proxy", "db")}, ambiguous},
	} {
		if got := nameClashes(namesByStack(tt.services), "shop"); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}
