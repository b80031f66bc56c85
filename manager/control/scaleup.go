package control

import (
	"context"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// checkScaleUp refuses the first further replicas of a service whose files they would not have. spec is nil for a rollback.
// It asks nodes, so it runs before the write, whose version makes sure that the service has not changed since.
func (s *Server) checkScaleUp(ctx context.Context, ref string, spec *swarm.ServiceSpec, allowed string) error {
	if spec == nil || s.cfg.AskForAddedFiles == nil {
		return nil
	}

	var name string
	var split []volumes.Written
	err := s.cfg.Store.View(func(tx store.ReadTx) {
		old, _ := tx.FindService(ref)
		if old != nil && old.Name != allowed && volumes.GetsSeveralReplicas(old.Spec, spec) {
			name = old.Name
			split = volumes.Open(tx, nil).FootprintOf(old.Spec, "").SplitBy(spec)
		}
	})
	if err != nil {
		return nil // A record that does not decode is like a node that does not answer. Lists report it.
	}

	var questions []volumes.FilesQuestion
	for _, data := range split {
		questions = append(questions, data.Questions()...)
	}
	if len(questions) == 0 {
		return nil
	}

	risk, found := volumes.SplitRisk(name, split, s.cfg.AskForAddedFiles(ctx, questions))
	if !found {
		return nil
	}

	replicas := uint64(2) // for an autoscaled service, which has then had several
	if mode := spec.Mode.Replicated; mode != nil && mode.Replicas != nil {
		replicas = max(replicas, *mode.Replicas)
	}
	return errkind.Precondition(`%s. %s. If each replica may have its own files, run "skein scale --allow %s %s=%d"`, risk.Cause, risk.Fix, name, name, replicas)
}
