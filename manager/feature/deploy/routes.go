package deploy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/runtime/errkind"
)

const (
	maxWait = 20 * time.Second // of a request for news
	// pacePoll replaces it for a deploy, whose record does not change with the reason for which an update waits.
	pacePoll  = 3 * time.Second
	maxListed = 1000
)

func (s *server) list(_ context.Context, r feature.Request) ([]project.Deploy, error) {
	list, names := []project.Deploy{}, []string{r.Query.Get("stack")}
	if names[0] == "" {
		s.Store.View(func(tx store.ReadTx) { names = ledger.Stacks.Names(tx, "") })
	}
	for _, name := range names {
		err := s.Store.View(func(tx store.ReadTx) {
			for _, update := range ledger.UnstoredUpdates(tx, name) {
				list = append(list, update.Summary())
			}
			for _, rec := range ledger.History(tx, name) {
				list = append(list, rec.Summary())
			}
			if r.Query.Has("variables") {
				list = withOtherChanges(tx, name, list)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	if len(names) > 1 {
		slices.SortStableFunc(list, func(a, b project.Deploy) int { return b.Started.Compare(a.Started) })
	}
	return list[:min(len(list), maxListed)], nil
}

func (s *server) get(ctx context.Context, r feature.Request) (project.Deploy, error) {
	after, err := number(r, "after")
	if err != nil {
		return project.Deploy{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, pacePoll)
	defer cancel()
	var rec *ledger.Record
	err = feature.Await(ctx, s.Store, func(tx store.ReadTx) bool {
		rec = ledger.Load(tx, r.Ref)
		if rec == nil {
			rec = ledger.UnstoredUpdate(tx, r.Ref).Record
		}
		return rec == nil || rec.Version > after || rec.State.Done()
	}, store.KindDocument, store.KindService)
	if err != nil && !errors.Is(err, ctx.Err()) { // no news is an answer too
		return project.Deploy{}, err
	}
	if rec == nil {
		return project.Deploy{}, ledger.NoDeploy(r.Ref)
	}

	shown := rec.Shown()
	err = s.Store.View(func(tx store.ReadTx) { addPace(tx, shown.Services) })
	if err == nil {
		err = s.addActivities(shown.Services)
	}
	return shown, err
}

// addPace says why the updates of a deploy's services wait.
func addPace(tx store.ReadTx, services []project.Progress) {
	for i, p := range services {
		isUnderWay := p.State == project.Running || p.State == project.RollingBack
		if svc := tx.ServiceByName(p.Name); svc != nil && isUnderWay {
			services[i].Pace = orchestrator.WaitOf(tx, svc, time.Now()).String()
		}
	}
}

func (s *server) cancel(ctx context.Context, r feature.Request) (project.Deploy, error) {
	err := s.update(ctx, func(tx store.WriteTx) error {
		rec := ledger.Load(tx, r.Ref)
		if rec == nil {
			return ledger.NoDeploy(r.Ref)
		}
		if rec.State.Done() {
			return errkind.Conflict("deploy %s is over: %s", rec.ID, rec.State)
		}
		rec.Cancelled = cmp.Or(ClaimOf(r), r.Author.String(), "a client")
		rec.Save(tx)
		return nil
	})
	if err != nil {
		return project.Deploy{}, err
	}
	return s.get(ctx, feature.Request{Ref: r.Ref})
}

func (s *server) getStack(_ context.Context, r feature.Request) (project.Stack, error) {
	out := project.Stack{Stack: r.Ref}
	err := s.Store.View(func(tx store.ReadTx) {
		if removed := r.Query[project.RemovingQuery]; removed != nil {
			removalOf(r).describe(tx, removed, r.Author, &out)
		}
		if r.Query.Get(project.RollbackQuery) == "true" {
			out.Rollback = rollbackChoices(tx, r.Ref)
		}
		st := ledger.Stacks.Get(tx, r.Ref).Value
		out.Stopped = stopstate.OfStack(tx, r.Ref)
		out.RefusedActions = refusedActions(tx, r.Ref)
		out.Commit = ledger.LiveCommit(tx, r.Ref)
		if out.Lock = st.Lock; st.Latest() != 0 {
			out.Latest = project.ID(r.Ref, st.Latest())
		}
	})
	return out, err
}

func errLocked(name string, l *project.Lock) error {
	return errkind.Conflict("stack %s is locked by %s since %s: %q: \"skein stack unlock %s\" allows deploys again", name, l.Author, l.Time.Format(time.RFC3339), l.Message, name)
}

func (s *server) lock(ctx context.Context, r feature.Request, l project.Lock) (project.Stack, error) {
	if err := checkOptions(r.Ref, project.Options{Message: l.Message}); err != nil {
		return project.Stack{}, err
	}
	l.Author, l.Time = r.Author.String(), time.Now().UTC()
	return s.setLock(ctx, r, &l)
}

func (s *server) unlock(ctx context.Context, r feature.Request) (project.Stack, error) {
	return s.setLock(ctx, r, nil)
}

func (s *server) setLock(ctx context.Context, r feature.Request, l *project.Lock) (project.Stack, error) {
	err := s.update(ctx, func(tx store.WriteTx) error {
		doc := ledger.Stacks.Get(tx, r.Ref)
		switch {
		case doc.Version == 0 && len(ledger.Capture(tx, r.Ref).Services) == 0:
			return errkind.NotFound("stack %.200q not found", r.Ref)
		case l != nil && doc.Value.Lock != nil:
			return errLocked(r.Ref, doc.Value.Lock)
		case doc.Value.Lock != nil && byDeployer(tx, r.Author.String()) && !byDeployer(tx, doc.Value.Lock.Author):
			return errkind.Denied("%s may not unlock stack %s: it was locked by %s, so that needs the role admin", r.Author, r.Ref, doc.Value.Lock.Author)
		}
		doc.Value.Lock = l
		tx.Add(ledger.Stacks.Expect(r.Ref, doc.Version))
		tx.Add(ledger.Stacks.Put(r.Ref, doc.Value))
		return nil
	})
	if err != nil {
		return project.Stack{}, err
	}
	return s.getStack(ctx, r)
}
