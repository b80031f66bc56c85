package deploy

import (
	"context"
	"slices"
	"time"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/feature/deploy/drive"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/store"
)

// docker stack deploy never says that it has sent everything. Its next request is expected for so long after one has begun, or has ended.
const (
	afterBegin = time.Minute
	afterEnd   = 2 * time.Second
)

// notice makes a deploy of the requests of one docker stack deploy, which writes the objects itself.
func (s *server) notice(ctx context.Context, r feature.Request) (any, error) {
	var n project.Notice
	if err := r.Decode(&n); err != nil {
		return nil, err
	}
	options := project.Options{Key: n.Key, Supersede: true}
	if err := checkOptions(r.Ref, options); err != nil {
		return nil, err
	}
	if n.Service != "" {
		if err := s.openSite(ctx, r, n, options); err != nil {
			return nil, err
		}
	}
	return nil, s.storeNotice(ctx, r, n, options)
}

// openSite asks the stack's site how it responds, if a notice is about the first service that the command writes.
func (s *server) openSite(ctx context.Context, r feature.Request, n project.Notice, options project.Options) error {
	var rec *ledger.Record
	var hasRoutes bool
	read := func(tx store.ReadTx) {
		rec = ledger.LoadLatest(tx, r.Ref)
		isFirst := !isSendingFor(rec, n) || !rec.HasWritten()
		hasRoutes = isFirst && slices.ContainsFunc(ledger.ServicesOf(tx, r.Ref), func(svc *store.Service) bool { return route.IsRouted(svc.Spec) })
	}
	if err := s.Store.View(read); err != nil || !hasRoutes {
		return err
	}

	if !isSendingFor(rec, n) {
		if err := s.storeNotice(ctx, r, project.Notice{Key: n.Key, Pending: n.Pending, Confined: n.Confined}, options); err != nil {
			return err
		}
		if err := s.Store.View(read); err != nil || !isSendingFor(rec, n) {
			return err
		}
	}
	return s.driver.Begin(ctx, rec.ID)
}

// isSendingFor reports whether a record, which may be nil, is the running deploy of the command that has sent a notice.
func isSendingFor(rec *ledger.Record, n project.Notice) bool {
	return rec != nil && rec.Options.Key == n.Key && rec.State == project.Running
}

func (s *server) storeNotice(ctx context.Context, r feature.Request, n project.Notice, options project.Options) error {
	return s.update(ctx, func(tx store.WriteTx) error {
		rec := ledger.LoadLatest(tx, r.Ref)
		if !isSendingFor(rec, n) {
			if !n.Pending {
				return nil
			}
			rec = &ledger.Record{Deploy: project.Deploy{Stack: r.Ref, Source: project.FromDocker, Author: r.Author.String()}, Options: options}
			rec.Policies = ledger.FoundPolicies(tx, r.Ref)
			if err := begin(tx, rec, nil, n.Confined); err != nil {
				return err
			}
		}
		now := time.Now().UTC()
		rec.Sending = now.Add(afterEnd)
		if n.Pending {
			rec.Sending = now.Add(afterBegin)
		}
		if svc := tx.Service(n.Service); svc != nil {
			n.Service = svc.Name
		}
		if n.Service != "" && len(n.Service)+len(n.FailureAction) <= plan.MaxName && len(rec.Steps) < project.MaxObjects {
			st := rec.Include(n.Service)
			if st.Footing == nil {
				st.Footing = drive.FootingOf(tx, ledger.RealService(tx, n.Service))
			}
			st.Mentions = n.Mentions
			st.Written = now
			st.FailureAction = n.FailureAction
			if n.Removes {
				st.Action = project.Remove
				rec.LogStep(st, "")
			}
			if svc := ledger.RealService(tx, n.Service); svc != nil {
				st.Revision = svc.Revision
			}
		}
		if n.Refused {
			rec.End(tx, project.Failed, &project.Cause{Message: "a request of docker stack deploy was refused, so it sent only a part of the stack: see its output"})
		}
		rec.Save(tx)
		return nil
	})
}
