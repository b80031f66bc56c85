// This file takes a plan through the gate. The rules are those of package review.

package plan

import (
	"context"
	"slices"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/manager/volumes"
)

// isGated reports whether the plan deploys a stack's own files. Rollbacks, updates of one service and previews pass the gate, and a change
// of variables meets only the rule for logins.
func (p *planner) isGated() bool { return p.Intent.BringsFiles() && !p.isPreview }

// tellsOfOtherData reports whether the plan says which written data it leaves behind, in place of refusing that. The rollback of a single
// service is planned as its update.
func (p *planner) tellsOfOtherData() bool {
	return p.Intent.Is(project.IntentRollback, project.IntentOneService)
}

// asChange returns the plan as far as it is made.
func (p *planner) asChange(tx store.ReadTx) *review.Change {
	return &review.Change{
		Intent: p.Intent, IsPreview: p.isPreview, Stack: p.Stack, User: review.UserOf(tx, p.Author),
		Project: &p.Project, Client: p.Client, Cluster: tx,
		Former: p.former(tx), Before: p.before, Target: p.target, Steps: p.rec.Steps, Plan: &p.plan,
		Facts: p.facts,
	}
}

// remark returns the part of a plan that adds the notices of a remark.
func (p *planner) remark(remark func(*review.Change, review.Reader)) func(context.Context) error {
	return func(context.Context) error {
		p.view(func(tx store.ReadTx) { remark(p.asChange(tx), p) })
		return nil
	}
}

// noticesForAuthor completes a plan with the gate's verdict, and with what it means for other stacks. These notices depend on who asks.
// So they are part of the response, and never of the deploy's record, which other users and webhooks get.
func (m *Maker) noticesForAuthor(ctx context.Context, p *planner) (notices []project.PlanNotice, _ error) {
	if err := m.tryLogins(ctx, p); err != nil {
		return nil, err
	}
	if p.Intent == project.IntentVariables {
		return nil, p.judgeVariables()
	}

	if err := m.gatherAddedFiles(ctx, p); err != nil {
		return nil, err
	}
	if p.tellsOfOtherData() {
		if err := p.cluster.View(func(tx store.ReadTx) { notices = p.asChange(tx).OtherDataNotices() }); err != nil {
			return nil, err
		}
	}
	if p.Intent.EditsRunningSpecs() {
		return notices, nil
	}

	uncounted, err := m.gatherBackupFacts(ctx, p)
	if err != nil {
		return nil, err
	}
	for _, text := range uncounted {
		notices = append(notices, project.PlanNotice{Severity: project.Warns, Text: text, AboutData: true})
	}

	if err := m.gatherPathFacts(ctx, p); err != nil {
		return nil, err
	}

	err = p.cluster.View(func(tx store.ReadTx) {
		change := p.asChange(tx)
		p.risks = review.Find(change, review.BeforePlan, review.BeforeBuilds, review.AfterPlan)
		notices = slices.Concat(review.Judge(p.risks, p.Client.Allow, p.KnowsGate), notices, change.NeighbourNotices())
	})
	p.hideInNotices(notices)
	return notices, err
}

// planBeforeBuilds returns only those refusals of binds that no placement would avoid. The services need no images for that.
func (m *Maker) planBeforeBuilds(ctx context.Context, req *Request) (project.Plan, error) {
	p, err := m.plan(ctx, req)
	if err != nil {
		return project.Plan{}, m.hideInRefusal(req, err)
	}
	if err := m.gatherPathFacts(ctx, p); err != nil {
		return project.Plan{}, err
	}

	draft := project.Plan{Stack: req.Stack, Changes: []project.Change{}}
	err = p.cluster.View(func(tx store.ReadTx) {
		draft.Notices = review.Judge(review.Find(p.asChange(tx), review.BeforeBuilds), p.Client.Allow, p.KnowsGate)
	})
	p.hideInNotices(draft.Notices)
	return draft, err
}

func (p *planner) namesAtStake() (names []string) {
	for _, risk := range p.risks {
		names = ledger.WithName(names, risk.Name)
	}
	return names
}

// acceptFailedInits takes the mark off the volumes that the gate has let pass, so that they need --allow only once.
func (p *planner) acceptFailedInits(tx store.WriteTx) {
	catalog := volumes.Open(tx, nil)
	for _, risk := range p.risks {
		if risk.Code == project.RiskFailedInit {
			catalog.AcceptInit(risk.Name)
		}
	}
	tx.Add(catalog.Changes()...)
}

// former returns the stack that a deploy follows. The data of a removed stack is still there, so its last revision counts.
func (p *planner) former(tx store.ReadTx) ledger.Revision {
	if len(p.before.Services) > 0 {
		return p.before
	}
	return ledger.LastDeployed(tx, p.Stack)
}
