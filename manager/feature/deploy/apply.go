package deploy

import (
	"cmp"
	"context"
	"strings"
	"time"
	"unicode"

	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/drive"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/feature/outbound"
	"skein/manager/feature/webhook"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

func (s *server) planProject(ctx context.Context, r feature.Request, p project.Project) (project.Plan, error) {
	req, err := newRequest(r, p)
	if err != nil {
		return project.Plan{}, err
	}
	return s.plans.Show(ctx, r, req)
}

func (s *server) applyProject(ctx context.Context, r feature.Request, p project.Project) (project.Deploy, error) {
	req, err := newRequest(r, p)
	if err != nil {
		return project.Deploy{}, err
	}
	return s.apply(ctx, req)
}

func newRequest(r feature.Request, p project.Project) (*plan.Request, error) {
	req := &plan.Request{Project: p, Intent: project.IntentOf(p), Stack: r.Ref, Author: r.Author, ClaimedBy: ClaimOf(r), Verified: r.Query[project.QueryVerified]}
	if err := checkOptions(r.Ref, req.Options); err != nil {
		return nil, err
	}

	review, err := project.ReviewOf(r.Query, p.Review)
	if err != nil {
		return nil, err
	}
	req.Client = review
	req.KnowsGate = p.Review != nil || r.Query.Has(project.ReviewQuery)

	if req.Objects() > project.MaxObjects || len(req.Notify) > plan.MaxWebhooks {
		return nil, errkind.Invalid("stack %s has more than %d objects or %d webhooks: split it", r.Ref, project.MaxObjects, plan.MaxWebhooks)
	}
	for i, u := range req.Notify {
		if outbound.CheckURL(u) != nil || len(u) > plan.MaxText {
			return nil, errkind.Invalid("webhook %d: want https://HOST/PATH or http://HOST/PATH, of at most %d bytes", i+1, plan.MaxText)
		}
		if _, err := webhook.ChosenFormat(u); err != nil {
			return nil, errkind.Invalid("webhook %d: %v", i+1, err)
		}
	}
	return req, cmp.Or(req.CheckObjects(), req.CheckRestored())
}

func checkOptions(stack string, o project.Options) error {
	switch {
	case stack == "" || len(stack) > plan.MaxName || strings.ContainsFunc(stack, unicode.IsControl):
		return errkind.Invalid("invalid stack name: %.200q", stack)
	case len(o.Message) > plan.MaxText || len(o.Key) > plan.MaxText:
		return errkind.Invalid("the message or the key has more than %d bytes", plan.MaxText)
	case o.Timeout < 0:
		return errkind.Invalid("the timeout is negative: %s", o.Timeout)
	}
	return nil
}

// apply starts a deploy, and returns it when the services that wait for nothing are written.
func (s *server) apply(ctx context.Context, req *plan.Request) (project.Deploy, error) {
	var rec *ledger.Record
	var forAuthor []project.PlanNotice
	var err error
	undecodable := s.Store.View(func(tx store.ReadTx) {
		if rec = withKey(tx, req.Stack, req.Key); rec == nil {
			err = admit(tx, req.Stack, req.Supersede)
		}
	})
	err = cmp.Or(undecodable, err)
	if rec == nil && err == nil {
		rec, forAuthor, err = s.start(ctx, req)
	}
	if err != nil {
		return project.Deploy{}, err
	}
	if err := s.driver.Begin(ctx, rec.ID); err != nil {
		s.Log.Warn("first step of a deploy failed, trying again", "deploy", rec.ID, "err", err)
	}

	started, err := s.get(ctx, feature.Request{Ref: rec.ID})
	for _, n := range forAuthor { // "stack deploy" and "env set" show no plan.
		started.Warnings = append(started.Warnings, n.Text)
	}
	return started, err
}

func withKey(tx store.ReadTx, name, key string) *ledger.Record {
	if key == "" {
		return nil
	}
	for _, rec := range ledger.History(tx, name) {
		if rec.Options.Key == key {
			return rec
		}
	}
	return nil
}

// start stores a deploy. It also returns the notices that the record must not have.
func (s *server) start(ctx context.Context, req *plan.Request) (rec *ledger.Record, forAuthor []project.PlanNotice, _ error) {
	planned, err := s.plans.Make(ctx, req)
	if err != nil {
		return nil, nil, err
	}

	if req.Intent != project.IntentRollback {
		ctx = store.AddingLoad(ctx)
	}
	err = s.update(ctx, func(tx store.WriteTx) (err error) {
		if rec, err = planned.NewRecord(tx); err != nil {
			return err
		}
		if err := begin(tx, rec, req.Notify, req.Checked != ""); err != nil {
			return err
		}
		return planned.Store(tx, rec)
	})
	return rec, planned.ForAuthor, err
}

// admit refuses a deploy of a stack that is stopped, locked or busy.
func admit(tx store.ReadTx, name string, supersede bool) error {
	if err := stopstate.Refuse(tx, name); err != nil {
		return err
	}
	if l := ledger.Stacks.Get(tx, name).Value.Lock; l != nil {
		return errLocked(name, l)
	}
	if last := ledger.LoadLatest(tx, name); last != nil && !last.State.Done() && !supersede {
		err := errkind.Conflict("stack %s is being deployed by %s (deploy %s): queue behind it with --wait-turn 30m, take over with --supersede, or cancel it with \"skein deploy cancel %[1]s\"", name, cmp.Or(last.ClaimedBy, last.Author), last.ID)
		return reason.DeployRunning.Mark(err)
	}
	return nil
}

// begin makes a record the newest deploy of its stack. The caller saves it. Only a project sets the webhooks.
func begin(tx store.WriteTx, rec *ledger.Record, webhooks []string, confined bool) error {
	if err := admit(tx, rec.Stack, rec.Options.Supersede); err != nil {
		return err
	}
	doc, current, last, now := ledger.Stacks.Get(tx, rec.Stack), ledger.Capture(tx, rec.Stack), ledger.LoadLatest(tx, rec.Stack), time.Now().UTC()
	st := &doc.Value
	if rec.Source == project.FromProject || len(current.Services) == 0 && rec.Source != project.FromRollback {
		st.Notify = webhooks
	}
	st.Revisions = append(ledger.TrimHistory(tx, rec.Stack), ledger.StoreUpdates(tx, rec.Stack, "superseded by the next deploy", now)...)
	rec.Before = new(current.Settings())
	rec.Seen = ledger.ServiceRevisions(tx, current)
	if last == nil {
		ledger.ForgetRemoved(tx)
		st.Revisions = ledger.Adopt(tx, rec.Stack, current, now)
	}
	rec.Revision = st.Latest() + 1
	rec.ID, rec.State, rec.Message, rec.Started, rec.Progress = project.ID(rec.Stack, rec.Revision), project.Running, rec.Options.Message, now, now
	st.Revisions = append(st.Revisions, rec.Revision)
	fallback, inherited := rec.ChooseFallback(tx, current, confined)
	for _, name := range inherited {
		rec.Include(name).Inherited = true
	}
	drive.NoteFailingServices(rec, tx, fallback)
	if last != nil && !last.State.Done() {
		last.End(tx, project.Failed, &project.Cause{Message: "superseded by deploy " + rec.ID + " of " + cmp.Or(rec.ClaimedBy, rec.Author)})
		last.Save(tx)
	}
	answers.YieldRollout(tx, rec.Stack, func(service string) bool {
		st := rec.Step(service)
		return st != nil && st.Stake().IsResponsible()
	})
	stopstate.Release(tx, rec.Stack) // A start may be waiting for what this deploy repairs.
	tx.Add(ledger.Stacks.Expect(rec.Stack, doc.Version))
	tx.Add(ledger.Stacks.Put(rec.Stack, *st))
	tx.Add(ledger.Fallbacks.Put(rec.Stack, fallback))
	rec.BeginTransit(tx, current)
	tx.Add(ledger.Active.Put(rec.ID, struct{}{}))
	rec.Notify(tx, st.Notify)
	return nil
}
