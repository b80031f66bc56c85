// This file has what the rollbacks of stacks and the clean-up of images know of each other.

package deploy

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/store"
)

// adviceWait bounds the questions to registries about all other revisions together. A firewall may leave each without a response.
const adviceWait = 5 * time.Second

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

	missing := s.checkImagesOf(ctx, *req.Earlier, current)
	if missing == nil {
		return nil
	}

	// The user may not have chosen the revision. After the rollback of one service, a plain one skips all that have the version which
	// that service has left, and the clean-up could not foresee where it would end.
	advice := "No other good revision has all its images"
	if usable := s.newestWithImages(ctx, req.Stack, current); usable != 0 {
		advice = fmt.Sprintf(`The newest good revision with all its images is %d: see "skein rollback --plan --to %[1]d %s"`, usable, req.Stack)
	}
	return fmt.Errorf("stack %s cannot return to revision %d: %w. %s", req.Stack, req.ReturnsTo.Revision, missing, advice)
}

// checkImagesOf passes over the jobs that a rollback does not run again.
func (s *server) checkImagesOf(ctx context.Context, earlier, current ledger.Revision) error {
	for _, name := range ledger.SortedKeys(earlier.Services) {
		svc := earlier.Services[name]
		if ledger.RunsWhenWritten(svc.Spec) {
			continue
		}
		if err := s.control.CheckReturn(ctx, current.Services[name].Spec, svc.Spec, svc.Auth); err != nil {
			return err
		}
	}
	return nil
}

// newestWithImages returns a good revision that a rollback would not be refused for, or 0.
func (s *server) newestWithImages(ctx context.Context, stack string, current ledger.Revision) uint64 {
	ctx, cancel := context.WithTimeout(ctx, adviceWait)
	defer cancel()

	var points []ledger.ReturnPoint
	if err := s.Store.View(func(tx store.ReadTx) { points = ledger.ReturnPoints(tx, stack) }); err != nil {
		return 0
	}

	for _, point := range ledger.OtherGood(points, current) {
		if s.checkImagesOf(ctx, point.Content, current) == nil {
			return point.Revision
		}
	}
	return 0
}
