package cron

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/endpoint"
	"skein/manager/feature"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/manager/store/stopstate"
	"skein/runtime/errkind"
)

// maxWait bounds one request for the end of a run.
const maxWait = 30 * time.Second

// New returns the feature.
func New(env feature.Env) feature.Feature {
	s := server{env.Store}
	return feature.Feature{
		Name: "cron",
		Lead: func(ctx context.Context) error { return loop.Run(ctx, env.Store, &controller{}) },
		Routes: feature.Routes(
			endpoint.Bind(endpoint.ListCronJobs, s.list),
			endpoint.Bind(endpoint.GetCronJob, s.inspect),
			endpoint.Bind(endpoint.RunCronJob, s.run),
		),
	}
}

// Jobs lists the cron jobs by name, each with its last run.
func Jobs(tx store.ReadTx) []cronjob.Job {
	list := []cronjob.Job{}
	for _, svc := range tx.Services() {
		if j := load(tx, svc, time.Now()); j != nil {
			j.Runs = j.Runs[max(0, len(j.Runs)-1):]
			list = append(list, j.describe())
		}
	}
	slices.SortFunc(list, func(a, b cronjob.Job) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// Runs returns a cron job with all its runs; none for another service.
func Runs(tx store.ReadTx, svc *store.Service) cronjob.Job {
	if j := load(tx, svc, time.Now()); j != nil {
		return j.describe()
	}
	return cronjob.Job{}
}

func (j *job) describe() cronjob.Job {
	for _, r := range j.inState(cronjob.Running) {
		if t := j.task(r); t != nil {
			r.Reason = t.Status.GetErr() // why it has no node, or is tried again
		}
	}
	return cronjob.Job{
		Name: j.svc.Name, ServiceID: j.svc.Id, Stack: j.svc.Spec.Labels[api.StackLabel], Settings: j.settings,
		Frozen: decision.Frozen(j.tx, j.svc), Next: j.settings.Times.Next(j.Tick), Runs: append([]cronjob.Run{}, j.Runs...),
	}
}

func find(tx store.ReadTx, ref string) (*job, error) {
	svc, err := tx.FindService(ref)
	if err != nil {
		return nil, err
	}
	if j := load(tx, svc, time.Now()); j != nil {
		return j, nil
	}
	return nil, errkind.NotFound("service %s is no cron job: it has no label %s", svc.Name, cronjob.LabelSchedule)
}

type server struct{ store *store.Store }

func (s server) list(context.Context, feature.Request) (list []cronjob.Job, _ error) {
	err := s.store.View(func(tx store.ReadTx) { list = Jobs(tx) })
	return list, err
}

// inspect answers with a job; with ?wait=N once that run has ended, or after maxWait.
func (s server) inspect(ctx context.Context, r feature.Request) (answer cronjob.Job, err error) {
	number, err := strconv.ParseUint(cmp.Or(r.Query.Get("wait"), "0"), 10, 64)
	if err != nil {
		return cronjob.Job{}, errkind.Invalid("wait=%.40q: want the number of a run", r.Query.Get("wait"))
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	ended := feature.Await(ctx, s.store, func(tx store.ReadTx) bool {
		var j *job
		if j, err = find(tx, r.Ref); err != nil {
			return true
		}
		answer = j.describe()
		return !slices.ContainsFunc(j.Runs, func(r cronjob.Run) bool { return r.Number == number && !r.Done() })
	}, store.KindDocument)
	if ended != nil && !errors.Is(ended, ctx.Err()) { // a run that goes on is an answer too
		return cronjob.Job{}, ended
	}
	return answer, err
}

// run adds a run outside the schedule.
func (s server) run(ctx context.Context, r feature.Request) (run *cronjob.Run, err error) {
	err = s.store.UpdateRetrying(ctx, func(tx store.WriteTx) error {
		j, err := find(tx, r.Ref)
		if err != nil {
			return err
		}
		if err := stopstate.Refuse(tx, j.svc.Spec.Labels[api.StackLabel]); err != nil {
			return errkind.Invalid("%v", err)
		}
		run = j.add(j.now, r.Author.String())
		tx.Add(j.changes()...)
		return nil
	})
	return run, err
}
