package decisions

import (
	"context"
	"time"

	"skein/manager/api"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/runtime/errkind"
)

func setFrozen(s *store.Store, on bool) func(context.Context, feature.Request) (struct{}, error) {
	return func(ctx context.Context, r feature.Request) (struct{}, error) {
		_, err := s.Update(ctx, func(tx store.WriteTx) error {
			svc, err := tx.FindService(r.Ref)
			if err != nil {
				return err
			}
			change, action := decision.Freezes.Put(svc.Id, struct{}{}), "freeze"
			if !on {
				change, action = decision.Freezes.Delete(svc.Id), "unfreeze"
			}
			if !on && svc.Spec.Labels[api.LabelFreeze] == "on" {
				return errkind.Conflict("service %s is frozen by its label: remove %s from it", svc.Name, api.LabelFreeze)
			}
			tx.Add(change)
			tx.Add(decision.Record(decision.About(svc, time.Now(), action, "asked by "+r.Author.String())))
			for _, id := range decision.Freezes.Names(tx, "") {
				if tx.Service(id) == nil {
					tx.Add(decision.Freezes.Delete(id))
				}
			}
			return nil
		})
		return struct{}{}, err
	}
}
