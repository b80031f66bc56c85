// Package plan turns a request into the steps of a deploy, on a copy of the store.
// See DESIGN.md.
package plan

import (
	"context"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/control"
	"skein/manager/dblogin"
	"skein/manager/feature"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/runtime/errkind"
)

// Maker makes the plans of one leader.
type Maker struct {
	feature.Env
	control control.Config
	// planning admits one plan at a time: each has a copy of the store.
	planning chan struct{}
	shown    shownPlans
	// isAvailable reports whether a node has the image with a digest.
	isAvailable func(digest string) bool
}

// NewMaker returns a Maker whose plans are checked by a control server with the given configuration. Only promotions call isAvailable.
func NewMaker(env feature.Env, cfg control.Config, isAvailable func(digest string) bool) *Maker {
	return &Maker{Env: env, control: cfg, planning: make(chan struct{}, 1), isAvailable: isAvailable}
}

// TakeTurn waits until nobody else has a copy of the store.
func (m *Maker) TakeTurn(ctx context.Context) (release func(), _ error) {
	select {
	case m.planning <- struct{}{}:
		return func() { <-m.planning }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Show returns a plan for people to read. What the gate refuses is among its notices.
func (m *Maker) Show(ctx context.Context, r feature.Request, req *Request) (project.Plan, error) {
	if req.Client.BeforeBuilds {
		return m.planBeforeBuilds(ctx, req)
	}

	p, err := m.plan(ctx, req)
	if err != nil {
		return project.Plan{}, m.hideInRefusal(req, err)
	}
	m.shown.remember(p.plan.Digest, p.room)

	forAuthor, err := m.noticesForAuthor(ctx, p)
	if err != nil {
		return project.Plan{}, err
	}
	p.plan.Notices = append(p.plan.Notices, forAuthor...)
	p.rankNotices()

	if err := m.expectStopFirst(ctx, p); err != nil {
		return project.Plan{}, err
	}
	m.warnOfMemory(ctx, p)

	// In the planner's copy, the planned services would pass for updates by hand, which end the live commit.
	if err := m.Store.View(func(tx store.ReadTx) { p.plan.Commits = p.commitChange(tx) }); err != nil {
		return project.Plan{}, err
	}

	files := p.files()
	p.view(func(tx store.ReadTx) {
		Summarize(p.plan.Changes, p.before, p.target, files, ValuesToHide(r, req.confidentialInSpecs(tx)))

		history := ledger.History(tx, p.Stack)
		planned := append([]*ledger.Record{p.rec}, history...)
		SummarizeFailureActions(p.plan.Changes, Version{Revision: p.before, History: history}, Version{Revision: p.target, History: planned})
	})
	return p.plan, nil
}

// Result is a plan that has passed the gate, and can become a deploy.
type Result struct {
	// ForAuthor has the notices that the record must not have: see noticesForAuthor.
	ForAuthor []project.PlanNotice

	planner           *planner
	hasWarnedOfMemory bool
}

// Make plans a request again, since it relies on no plan that a client has seen. It fails if the gate refuses the result, or if that
// is not the plan which the request names.
func (m *Maker) Make(ctx context.Context, req *Request) (*Result, error) {
	if req.Client.BeforeBuilds {
		return nil, errkind.Invalid("a review with BeforeBuilds is only for a plan")
	}

	p, err := m.plan(ctx, req)
	if err != nil {
		return nil, m.hideInRefusal(req, err)
	}
	if p.unsearched != nil {
		return nil, p.unsearched
	}

	forAuthor, err := m.noticesForAuthor(ctx, p)
	if err != nil {
		return nil, err
	}
	if err := (project.Plan{Notices: slices.Concat(p.plan.Notices, forAuthor)}).Refusal(); err != nil {
		return nil, err
	}
	if req.Plan != "" && req.Plan != p.plan.Digest {
		return nil, ErrChanged(req.Stack)
	}

	return &Result{ForAuthor: forAuthor, planner: p, hasWarnedOfMemory: m.shown.hasWarnedOfMemory(p.plan.Digest)}, nil
}

// NewRecord returns the deploy's record, still without its number. It fails if the stack has changed since the plan.
func (r *Result) NewRecord(tx store.ReadTx) (*ledger.Record, error) {
	p := r.planner
	if ledger.Digest(ledger.Capture(tx, p.Stack)) != ledger.Digest(p.before) {
		return nil, ErrChanged(p.Stack)
	}

	rec := ledger.Clone(p.rec)
	rec.KeepNotices(p.plan.Notices)
	if r.hasWarnedOfMemory {
		rec.RoutineNotices = append(rec.RoutineNotices, memoryMayRunShort)
	}
	rec.Commit = p.commit(tx)
	return rec, nil
}

// Store writes all that a deploy begins with: networks, secrets and configs, its target, its source and its record, which has its number
// by now. Services are left to the passes.
func (r *Result) Store(tx store.WriteTx, rec *ledger.Record) error {
	p := r.planner
	if len(p.risks) > 0 { // The gate has let them pass.
		rec.Log("Allowed: %.2000s", p.confidential(tx).Message(strings.Join(p.namesAtStake(), ", ")))
	}
	if p.Intent == project.IntentVariables && p.plan.Rollout != "" { // A change of variables shows no plan.
		rec.LogRoutine("Rollout: %.2000s", p.plan.Rollout)
	}
	if rec.JudgesSite() {
		for _, id := range p.target.ServiceIDs() {
			answers.HandOver(tx, id)
		}
	}

	p.acceptFailedInits(tx)
	p.dropUnwantedPlaceholders(tx)
	p.storeDependsOn(tx, rec)
	if err := p.namePromotedImages(tx); err != nil {
		return err
	}

	tx.Add(p.prepare...)
	dblogin.Remember(tx, p.facts.Logins)
	tx.Add(ledger.Revisions.Put(rec.ID, p.target))
	rec.Save(tx)
	appvars.Remember(tx, p.Stack, p.confidential(tx))
	return p.storeSource(tx, rec)
}
