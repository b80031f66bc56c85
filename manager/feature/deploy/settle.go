package deploy

import (
	"context"

	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/deploy/plan"
	"skein/manager/store"
)

// settle answers agent/api/access, which checks a deployer's grants on the settled paths.
func (s *server) settle(_ context.Context, r feature.Request) (any, error) {
	var request project.Unsettled
	if err := r.Decode(&request); err != nil {
		return nil, err
	}
	if err := plan.CheckBinds(request.Binds); err != nil {
		return nil, err
	}

	var settled project.SettledPaths
	err := s.Store.View(func(tx store.ReadTx) { settled = plan.NewSettler(tx, r.Ref, request).SettleAll() })
	return settled, err
}
