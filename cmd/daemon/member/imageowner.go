package member

import (
	"context"
	"encoding/json"

	"skein/manager/api"
	"skein/manager/api/imageowner"
)

// ClaimBuild tells the leader that a stack has built an image on this node. Stacks are deployed through managers, so it does nothing elsewhere.
func (c *Cluster) ClaimBuild(ctx context.Context, build imageowner.Build) error {
	n, notManager := c.managerNode()
	if notManager != nil {
		return nil
	}

	node, _, err := c.Images(ctx)
	if err != nil {
		return err
	}
	body, err := json.Marshal(build)
	if err != nil {
		return err
	}

	_, err = api.NewFeaturesClient(n.manager.Local()).Write(ctx, &api.FeatureRequest{Route: imageowner.RouteClaim, Ref: node, Body: body})
	return api.FromGRPC(err)
}
