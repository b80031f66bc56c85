package deploy

import (
	"context"

	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/deploy/plan"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

func (s *server) getRelease(_ context.Context, r feature.Request) (out project.Release, err error) {
	undecodable := s.Store.View(func(tx store.ReadTx) {
		user := review.UserOf(tx, r.Author)

		var found plan.GoodRevision
		found, err = plan.FindRelease(tx, user, r.Ref, appvars.AfterAllRevisions)
		if err != nil {
			return
		}

		out = found.Offer()
		if user.MayDeploy(r.Ref) {
			out.Values = found.ShareableValues(tx, out.ShellVariables)
		}
	})
	if undecodable != nil {
		return out, undecodable
	}
	return out, err
}
