// Package removals tells "skein machine rm" what depends on a node. It changes nothing.
package removals

import (
	"cmp"
	"context"

	"skein/manager/api/endpoint"
	"skein/manager/feature"
	"skein/manager/placement"
	"skein/manager/store"
)

type server struct {
	feature.Env
	imagesOnlyOn func(nodeID string) ([]string, error)
}

// New returns the feature. imagesOnlyOn lists the needed images that no other node has.
func New(env feature.Env, imagesOnlyOn func(nodeID string) ([]string, error)) feature.Feature {
	s := server{Env: env, imagesOnlyOn: imagesOnlyOn}
	return feature.Feature{Name: "removals", Routes: feature.Routes(endpoint.Bind(endpoint.PlanRemoval, s.plan))}
}

func (s server) plan(_ context.Context, r feature.Request) (plan endpoint.Removal, err error) {
	var node *store.Node
	viewErr := s.Store.View(func(tx store.ReadTx) {
		node, err = tx.FindNode(r.Ref)
		if err == nil {
			plan = placement.PlanRemoval(tx, node.Id)
		}
	})
	if err := cmp.Or(viewErr, err); err != nil {
		return endpoint.Removal{}, err
	}

	plan.Images, err = s.imagesOnlyOn(node.Id)
	return plan, err
}
