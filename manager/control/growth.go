package control

import (
	"context"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/adjusted"
)

// weighUpdate returns the context in which to write a service's new spec, and a warning if its further replicas will not fit into memory.
// The spec of a rollback is nil.
func (s *Server) weighUpdate(ctx context.Context, ref string, spec *swarm.ServiceSpec) (_ context.Context, warnings []string) {
	if spec == nil {
		return ctx, nil
	}

	var old *store.Service
	var added int
	err := s.cfg.Store.View(func(tx store.ReadTx) {
		old, _ = tx.FindService(ref)
		if old != nil {
			added = adjusted.ReplicasOf(tx, old.Id, spec) - adjusted.ReplicasOf(tx, old.Id, old.Spec)
		}
	})
	if err != nil || old == nil {
		return ctx, nil // The write reports it.
	}

	if shortage := s.cfg.Headroom.ScaleWarning(ctx, old.Id, added); shortage != "" {
		warnings = append(warnings, "warning: "+shortage+": run fewer replicas, or add memory or a machine")
	}
	if added > 0 || !slices.Equal(api.ImagesOf(spec), api.ImagesOf(old.Spec)) {
		ctx = store.AddingLoad(ctx)
	}
	return ctx, warnings
}
