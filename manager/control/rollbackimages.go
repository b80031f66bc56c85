package control

import (
	"context"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/store"
)

// checkImagesOfRollback comes before the write, because it may ask a registry. It leaves all other faults of a request to that write.
func (s *Server) checkImagesOfRollback(ctx context.Context, r *api.UpdateRequest) error {
	if r.Rollback == "" || s.cfg.CheckReturn == nil {
		return nil
	}

	var current, earlier *swarm.ServiceSpec
	var auth []byte
	err := s.cfg.Store.View(func(tx store.ReadTx) {
		svc, err := tx.FindService(r.Ref)
		if err != nil {
			return
		}
		current = svc.Spec

		if r.RollbackTo == 0 {
			earlier = svc.Previous
			auth = svc.RegistryAuth(svc.ServiceRecord.Previous)
		} else if found := findRevision(tx, svc.Id, r.RollbackTo); found != nil {
			earlier = lineage.DecodeSpec(found.SpecJson)
			auth = found.RegistryAuth
		}
	})
	if err != nil || earlier == nil {
		return err
	}

	return s.cfg.CheckReturn(ctx, current, earlier, auth)
}
