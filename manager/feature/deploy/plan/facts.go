// This file notes what the rules of the gate need to know and cannot read from the finished plan, and hands the plan to them.

package plan

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature/data/addedfiles"
	"skein/manager/feature/data/backups"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
)

// noteWrittenData must run before the plan writes to its copy of the cluster, or replaces binds.
func (p *planner) noteWrittenData(context.Context) error {
	if !p.isGated() && !p.tellsOfOtherData() {
		return nil
	}

	p.facts.Written = map[string][]volumes.Written{}
	p.facts.Footprints = map[string]volumes.Footprint{}
	p.view(func(tx store.ReadTx) {
		catalog := volumes.Open(tx, placement.Fits)
		for name, svc := range p.former(tx).Services {
			isLeftAlone := p.Intent == project.IntentOneService && name != p.Services[0].Spec.Name
			if svc.Spec != nil && !isLeftAlone {
				footprint := catalog.FootprintOf(svc.Spec, p.Client.ImageDirectories[name].Deployed)
				p.facts.Footprints[name] = footprint
				p.facts.Written[name] = slices.DeleteFunc(footprint.Written, p.uploadsInPlaceOf)
			}
		}
	})
	return nil
}

// uploadsInPlaceOf reports whether the file's x-skein.binds asks for the project's files in the place of a folder of the nodes. That setting
// names the very path, as --allow would. The node's folder may be in another checkout.
func (p *planner) uploadsInPlaceOf(data volumes.Written) bool {
	return slices.ContainsFunc(p.Binds, func(b project.Bind) bool {
		return b.Outcome() == project.BindUploadForced && data.IsHostPath() && strings.HasSuffix(data.Name(), path.Join("/", b.Path))
	})
}

// noteServing must run before planTasks, while the copy has the tasks that run.
func (p *planner) noteServing(context.Context) error {
	p.view(func(tx store.ReadTx) {
		for _, svc := range ledger.ServicesOf(tx, p.Stack) {
			if len(route.LenientOf(svc.Spec.Labels)) > 0 && slices.ContainsFunc(tx.TasksByService(svc.Id), ledger.KeepsRunning) {
				p.facts.ServesRoutes = true
				return
			}
		}
	})
	return nil
}

// noteFailover must run before the plan writes to its copy of the cluster.
func (p *planner) noteFailover(context.Context) error {
	p.view(func(tx store.ReadTx) { p.facts.CouldFailOver = review.AbleToFailOver(tx, p.before) })
	return nil
}

// gatherAddedFiles asks the nodes about the files that the plan would leave behind, if any. It runs outside the turn of plans.
func (m *Maker) gatherAddedFiles(ctx context.Context, p *planner) error {
	if !p.isGated() && !p.tellsOfOtherData() {
		return nil
	}

	var questions []volumes.FilesQuestion
	if err := p.cluster.View(func(tx store.ReadTx) { questions = p.asChange(tx).FilesQuestions() }); err != nil {
		return err
	}

	p.facts.AddedFiles = addedfiles.Ask(ctx, m.Env, questions)
	return ctx.Err()
}

// gatherBackupFacts finds the backups that new settings would delete or never make. It asks targets, so it runs outside the turn of
// plans. It returns a warning for each target that does not answer.
func (m *Maker) gatherBackupFacts(ctx context.Context, p *planner) (uncounted []string, _ error) {
	if !p.isGated() || len(p.plan.Changes) == 0 {
		return nil, nil
	}

	var risks []project.Risk
	var lowered []backups.LowerKeep
	err := m.Store.View(func(before store.ReadTx) {
		p.view(func(after store.ReadTx) {
			risks = backups.SettingRisks(before, after, p.Stack, time.Now())
			lowered = backups.LowerKeeps(before, after, p.Stack)
		})
	})
	if err != nil {
		return nil, err
	}

	deletions, uncounted, err := backups.CountDeletions(ctx, m.Env, lowered)
	p.facts.OfBackups = slices.Concat(risks, deletions)
	return uncounted, err
}
