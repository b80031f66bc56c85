package deploy

import (
	"cmp"
	"context"
	"net/url"
	"strconv"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/deploy/drive"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/lineage"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// planService answers what an update of one service would do.
func (s *server) planService(ctx context.Context, r feature.Request, spec swarm.ServiceSpec) (_ project.Plan, err error) {
	var svc *store.Service
	if s.Store.View(func(tx store.ReadTx) { svc, err = tx.FindService(r.Ref) }); err != nil {
		return project.Plan{}, err
	}
	if spec.Name = cmp.Or(spec.Name, svc.Name); spec.Name != svc.Name {
		return project.Plan{}, errkind.Invalid("service %s cannot be renamed", svc.Name)
	}
	return s.plans.Show(ctx, r, &plan.Request{
		Project: project.Project{Services: []project.Service{{Spec: spec}}}, Intent: project.IntentOneService,
		Stack: svc.Spec.Labels[api.StackLabel], Author: r.Author, Verified: r.Query[project.QueryVerified],
	})
}

// serviceVerdict answers how a change of one service stands. It is read from the service, its tasks and its rollout; nothing is stored.
func (s *server) serviceVerdict(ctx context.Context, r feature.Request) (project.ServiceVerdict, error) {
	change, err := parseServiceChange(r.Query)
	if err != nil {
		return project.ServiceVerdict{}, err
	}

	wait, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	var v project.ServiceVerdict
	var logs drive.LogSource
	err = s.driver.Follow(wait, func() (wake time.Time, over bool, err error) {
		undecodable := s.Store.View(func(tx store.ReadTx) {
			var svc *store.Service
			if svc, err = tx.FindService(r.Ref); err == nil {
				v, wake = judgeServiceChange(tx, svc, change)
				logs = drive.LogSourceOf(tx, v.Cause)
			}
		})
		return wake, v.State.Done() || !r.Query.Has("wait"), cmp.Or(undecodable, err)
	})
	if err != nil && wait.Err() == nil {
		return project.ServiceVerdict{}, err
	}
	s.driver.ReadLogs(ctx, v.Cause, logs)
	return v, ctx.Err()
}

func parseServiceChange(query url.Values) (servicestatus.Change, error) {
	change := servicestatus.Change{Kind: project.ServiceChange(query.Get("change"))}
	switch change.Kind {
	case "", project.ServiceCreate, project.ServiceUpdate, project.ServiceRollback, project.ServiceScale:
	default:
		return change, errkind.Invalid(`invalid value for "change": want create, update, rollback or scale`)
	}

	var since time.Time
	if text := query.Get("since"); text != "" && since.UnmarshalText([]byte(text)) != nil {
		return change, errkind.Invalid(`invalid value for "since": want a time such as 2006-01-02T15:04:05.999999999Z`)
	}
	change.Since = since.Add(time.Nanosecond)

	replicas, err := strconv.ParseUint(cmp.Or(query.Get("replicas"), "0"), 10, 31)
	if err != nil {
		return change, errkind.Invalid(`invalid value for "replicas": want the number of replicas before the change`)
	}
	change.Replicas = int(replicas)
	return change, nil
}

// judgeServiceChange also returns when time alone changes the verdict.
func judgeServiceChange(tx store.ReadTx, svc *store.Service, change servicestatus.Change) (project.ServiceVerdict, time.Time) {
	var outcome servicestatus.Outcome
	if change.Kind != "" {
		outcome = servicestatus.ReadChange(tx, svc, change, time.Now())
	} else {
		// The caller does not say what it wrote, if anything, so the question is about the newest update.
		outcome.Status = servicestatus.Read(tx, svc, change.Since, time.Now())
		if !svc.Job() && (outcome.Returned != nil || !addsReplicas(svc)) {
			outcome.Excuse(outcome.Returned == nil)
		}
	}
	if change.Kind != project.ServiceScale {
		addRollout(&outcome.Status, tx, svc, change.Since)
	}

	v := project.ServiceVerdict{
		Verdict: verdictOf(outcome.Status), Change: change.Kind,
		Wanted: outcome.Wanted, Ready: outcome.Ready, Stopping: outcome.Stopping, Unconfirmed: outcome.Unconfirmed,
	}
	drive.ExplainEnd(v.Cause, svc)

	switch v.State {
	case project.Succeeded:
		v.Warnings = outcome.Missing
	case project.Failed:
		v.Retryable = lineage.IsRetryable(tx, svc)
	case project.Running, project.RollingBack:
		v.Waiting = outcome.Detail
	}

	if later := outcome.Overtaken; later != nil {
		v.OvertakenBy = later.Revision
		v.Warnings = append(v.Warnings, later.Message)
	}
	return v, outcome.Wake
}

func verdictOf(s servicestatus.Status) project.Verdict {
	switch {
	case s.Failure != nil:
		return project.Verdict{State: project.Failed, Cause: s.Failure}
	case s.Returned != nil && s.Done:
		return project.Verdict{State: project.RolledBack, Cause: s.Returned}
	case s.Returned != nil:
		return project.Verdict{State: project.RollingBack, Cause: s.Returned}
	case s.Done:
		return project.Verdict{State: project.Succeeded}
	}
	return project.Verdict{State: project.Running}
}

// addsReplicas reports whether the last change of a service created it or scaled it up.
func addsReplicas(svc *store.Service) bool {
	now, _ := ledger.ReplicasOfSpec(svc.Spec)
	before, _ := ledger.ReplicasOfSpec(svc.Previous)
	return svc.Previous == nil || now > before
}
