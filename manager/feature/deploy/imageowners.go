package deploy

import (
	"context"
	"time"

	"skein/manager/api/imageowner"
	"skein/manager/feature"
	"skein/manager/images"
	"skein/manager/store"
)

// claimBuild responds to imageowner.RouteClaim. Its Ref is the ID of the node that has built the image.
func (s *server) claimBuild(ctx context.Context, r feature.Request) (any, error) {
	var build imageowner.Build
	if err := r.Decode(&build); err != nil {
		return nil, err
	}

	_, err := s.Store.Update(ctx, func(tx store.WriteTx) error { return images.Claim(tx, build, r.Ref, time.Now()) })
	return struct{}{}, err
}

// imageOwners responds to imageowner.RouteLookUp.
func (s *server) imageOwners(_ context.Context, r feature.Request) (any, error) {
	var names []string
	if err := r.Decode(&names); err != nil {
		return nil, err
	}

	var response imageowner.Response
	err := s.Store.View(func(tx store.ReadTx) { response = images.Owners(tx, names) })
	return response, err
}
