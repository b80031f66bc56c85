package deploy

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/drive"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/outbound"
	"skein/manager/feature/webhook"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

const (
	maxName      = 200
	maxText      = 2000 // bytes of a message, a key or a URL
	maxWebhooks  = 10
	maxDependsOn = 5000 // of all services together: the record must have room to grow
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

func newRequest(r feature.Request, p project.Project) (*request, error) {
	req := &request{Project: p, intent: project.IntentOf(p), stack: r.Ref, author: r.Author, claimedBy: ClaimOf(r), verified: r.Query[project.QueryVerified]}
	if err := checkOptions(r.Ref, req.Options); err != nil {
		return nil, err
	}

	review, err := project.ReviewOf(r.Query, p.Review)
	if err != nil {
		return nil, err
	}
	req.review = review
	req.knowsGate = p.Review != nil || r.Query.Has(project.ReviewQuery)

	if req.Objects() > project.MaxObjects || len(req.Notify) > maxWebhooks {
		return nil, errkind.Invalid("stack %s has more than %d objects or %d webhooks: split it", r.Ref, project.MaxObjects, maxWebhooks)
	}
	for i, u := range req.Notify {
		if outbound.CheckURL(u) != nil || len(u) > maxText {
			return nil, errkind.Invalid("webhook %d: want https://HOST/PATH or http://HOST/PATH, of at most %d bytes", i+1, maxText)
		}
		if _, err := webhook.ChosenFormat(u); err != nil {
			return nil, errkind.Invalid("webhook %d: %v", i+1, err)
		}
	}
	return req, cmp.Or(req.checkObjects(), req.checkRestored())
}

func checkOptions(stack string, o project.Options) error {
	switch {
	case stack == "" || len(stack) > maxName || strings.ContainsFunc(stack, unicode.IsControl):
		return errkind.Invalid("invalid stack name: %.200q", stack)
	case len(o.Message) > maxText || len(o.Key) > maxText:
		return errkind.Invalid("the message or the key has more than %d bytes", maxText)
	case o.Timeout < 0:
		return errkind.Invalid("the timeout is negative: %s", o.Timeout)
	}
	return nil
}

func (r *request) checkObjects() (err error) {
	seen := map[[2]string]bool{}
	check := func(kind string, a swarm.Annotations) {
		if a.Name == "" || seen[[2]string{kind, a.Name}] || a.Labels[api.StackLabel] != r.stack {
			err = errkind.Invalid("%s %.200q needs a name of its own, and the label %s=%s", kind, a.Name, api.StackLabel, r.stack)
		}
		seen[[2]string{kind, a.Name}] = true
	}
	for _, n := range r.Networks {
		check(ledger.KindNetwork, swarm.Annotations{Name: n.Name, Labels: n.Labels})
	}
	for _, d := range r.Secrets {
		check(store.KindSecret, d.Annotations)
	}
	for _, d := range r.Configs {
		check(store.KindConfig, d.Annotations)
	}
	for _, s := range r.Services {
		check(ledger.KindService, s.Spec.Annotations)
	}
	conditions := []string{project.Started, project.Healthy, project.Completed}
	total := 0
	for _, s := range r.Services {
		if total += len(s.DependsOn); total > maxDependsOn {
			return errkind.Invalid("stack %s has more than %d entries in depends_on: split it", r.stack, maxDependsOn)
		}
		if c := s.Spec.TaskTemplate.ContainerSpec; c == nil || slices.Contains(c.Secrets, nil) || slices.Contains(c.Configs, nil) {
			return errkind.Invalid("service %.200q has no ContainerSpec, or null among its secrets or configs", s.Spec.Name)
		}
		for name, condition := range s.DependsOn {
			if !seen[[2]string{ledger.KindService, name}] || !slices.Contains(conditions, condition) {
				return errkind.Invalid("service %.200q depends on %.200q with %.200q: want a service of the project, and one of %s",
					s.Spec.Name, name, condition, strings.Join(conditions, ", "))
			}
		}
	}
	return err
}

// apply starts a deploy, and returns it when the services that wait for nothing are written.
func (s *server) apply(ctx context.Context, req *request) (project.Deploy, error) {
	var rec *ledger.Record
	var forAuthor []project.PlanNotice
	var err error
	undecodable := s.Store.View(func(tx store.ReadTx) {
		if rec = withKey(tx, req.stack, req.Key); rec == nil {
			err = admit(tx, req.stack, req.Supersede)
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
func (s *server) start(ctx context.Context, req *request) (rec *ledger.Record, forAuthor []project.PlanNotice, _ error) {
	planned, err := s.plans.Make(ctx, req)
	if err != nil {
		return nil, nil, err
	}

	if req.intent != project.IntentRollback {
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
	answers.EndRotation(tx, rec.Stack)
	stopstate.Release(tx, rec.Stack) // A start may be waiting for what this deploy repairs.
	tx.Add(ledger.Stacks.Expect(rec.Stack, doc.Version))
	tx.Add(ledger.Stacks.Put(rec.Stack, *st))
	tx.Add(ledger.Fallbacks.Put(rec.Stack, fallback))
	rec.BeginTransit(tx, current)
	tx.Add(ledger.Active.Put(rec.ID, struct{}{}))
	rec.Notify(tx, st.Notify)
	return nil
}
