// This file has what the rollbacks of stacks and the clean-up of images know of each other.

package deploy

import (
	"context"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/store"
)

// VersionsToKeep is images.StackVersions.
func VersionsToKeep(tx store.ReadTx, stack string) (specs []*swarm.ServiceSpec) {
	points := ledger.ReturnPoints(tx, stack)
	specs = specsOfPlainRollback(points, ledger.Capture(tx, stack))

	running := slices.IndexFunc(points, func(p ledger.ReturnPoint) bool { return !p.State.Done() })
	if running < 0 {
		return specs
	}

	// Services that wait for their turn do not have their new images yet.
	specs = append(specs, points[running].Stored.AllSpecs()...)

	// If this deploy is rolled back, a plain rollback goes one version further.
	return append(specs, specsOfPlainRollback(points[running+1:], ledger.Fallbacks.Get(tx, stack).Value)...)
}

func specsOfPlainRollback(points []ledger.ReturnPoint, current ledger.Revision) []*swarm.ServiceSpec {
	target := ledger.PreviousGood(points, current)
	for _, point := range points {
		if point.Revision == target {
			return point.Content.AllSpecs()
		}
	}
	return nil
}

// checkImagesOfRollback refuses a rollback by hand whose tasks would wait for an image until its time is over.
func (s *server) checkImagesOfRollback(ctx context.Context, req *plan.Request) error {
	if s.control.CheckReturn == nil {
		return nil
	}

	var current ledger.Revision
	if err := s.Store.View(func(tx store.ReadTx) { current = ledger.Capture(tx, req.Stack) }); err != nil {
		return err
	}

	for _, want := range req.Services {
		name := want.Spec.Name
		if err := s.control.CheckReturn(ctx, current.Services[name].Spec, &want.Spec, req.Earlier.Services[name].Auth); err != nil {
			return err
		}
	}
	return nil
}
