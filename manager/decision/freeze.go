package decision

import (
	"context"
	"time"

	"skein/manager/api"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// frozen has the services that were frozen by command, by id. A label would make a revision: that runs a job again, and the next deploy
// removes it.
const frozen store.Collection[struct{}] = "frozen"

// Frozen reports whether the cluster, or the service if it is not nil, is to be left as it is. The answer changes with the cluster's
// record, with the service, and with a key for which FreezeOf is true.
func Frozen(tx store.ReadTx, s *store.Service) bool {
	if s != nil && (s.Spec.Labels[api.LabelFreeze] == "on" || tx.Document(frozen.ID(s.Id)) != nil) {
		return true
	}
	return store.ClusterLabels(tx)[api.LabelFreeze] == "on"
}

// FreezeOf reports whether a changed key says that a service was frozen or unfrozen, and returns its id.
func FreezeOf(k store.Key) (serviceID string, ok bool) { return frozen.Name(k) }

func setFrozen(s *store.Store, on bool) func(context.Context, feature.Request) (struct{}, error) {
	return func(ctx context.Context, r feature.Request) (struct{}, error) {
		_, err := s.Update(ctx, func(tx store.WriteTx) error {
			svc, err := tx.FindService(r.Ref)
			if err != nil {
				return err
			}
			change, action := frozen.Put(svc.Id, struct{}{}), "freeze"
			if !on {
				change, action = frozen.Delete(svc.Id), "unfreeze"
			}
			if !on && svc.Spec.Labels[api.LabelFreeze] == "on" {
				return errkind.Conflict("service %s is frozen by its label: remove %s from it", svc.Name, api.LabelFreeze)
			}
			tx.Add(change)
			tx.Add(Record(About(svc, time.Now(), action, "asked by "+r.Author.String())))
			for _, id := range frozen.Names(tx, "") {
				if tx.Service(id) == nil {
					tx.Add(frozen.Delete(id))
				}
			}
			return nil
		})
		return struct{}{}, err
	}
}
