// Package apps judges services and stacks: by their tasks, requests, runs, volumes and backups. It stores nothing, and keeps only a few
// minutes of the routes' counters in the leader's memory.
package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/metric"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/feature/deploy"
	"skein/manager/store"
	"skein/manager/store/decision"
)

const maxText = 360 // characters of a reason

// Judge is safe for concurrent use.
type Judge struct {
	Store *store.Store
	// Counted returns what the proxies have counted in this term, by the service's id.
	Counted func() map[string]route.Counters
	// LastKill says when the kernel last killed a process in one of a service's running tasks, and whether all were measured.
	LastKill func(serviceID string) (at time.Time, measured bool)

	traffic readings
}

// Feature answers GET /skein/apps.
func (j *Judge) Feature() feature.Feature {
	list := func(context.Context, feature.Request) ([]health.App, error) { return j.Apps(time.Now()) }
	return feature.Feature{Name: "apps", Lead: j.readTraffic, Routes: feature.Routes(endpoint.Bind(endpoint.ListApps, list))}
}

// verdict is a judgement in the making.
type verdict struct {
	health.Service
	svc     *store.Service
	now     time.Time
	backups []time.Time // the last good one of each volume that should have any; zero: none
}

func (v *verdict) add(state health.State, code health.Code, format string, args ...any) {
	if v.Has(code) {
		return
	}
	at := len(v.Reasons)
	if v.State != health.Down {
		if v.State = state; state == health.Down {
			at = 0
		}
	}
	v.Reasons = slices.Insert(v.Reasons, at, health.Reason{Code: code, Text: decision.OneLine(fmt.Sprintf(format, args...), maxText)})
}

func (v *verdict) doubt(code health.Code) {
	if !slices.Contains(v.Unsure, code) {
		v.Unsure = append(v.Unsure, code)
	}
}

func (v *verdict) age(nanos int64) time.Duration { return v.now.Sub(time.Unix(0, nanos)) }

// Apps judges all, and sorts them by name. If a document does not decode there is an error, beside what can be said without it.
func (j *Judge) Apps(now time.Time) ([]health.App, error) {
	var services []*store.Service
	var deploys map[string]project.Deploy
	err := j.Store.View(func(tx store.ReadTx) {
		services = tx.Services()
		deploys = deploy.Latest(tx)
	})
	counted, byName := j.Counted(), map[string]*verdict{}
	for _, svc := range services {
		v := &verdict{Service: health.Service{Name: svc.Name, ID: svc.Id, State: health.Healthy}, svc: svc, now: now}
		byName[svc.Name] = v
		err = cmp.Or(err, j.Store.View(v.tasks)) // a view each: writes wait for views
		v.requests(j.traffic.lately(svc, counted[svc.Id], now))
		v.kills(j.LastKill(svc.Id))
	}
	err = errors.Join(err, j.Store.View(func(tx store.ReadTx) {
		judgeVolumes(tx, byName)
		judgeBackups(tx, byName, now)
	}))
	return group(byName, deploys), err
}

func group(verdicts map[string]*verdict, deploys map[string]project.Deploy) []health.App {
	type key struct{ name, stack string }
	members := map[key][]*verdict{}
	for _, v := range verdicts {
		stack := v.svc.Spec.Labels[api.StackLabel]
		k := key{cmp.Or(stack, v.Name), stack}
		members[k] = append(members[k], v)
	}
	list := []health.App{}
	for k, of := range members {
		d := deploys[k.stack]
		app := health.App{Name: k.name, Stack: k.stack, State: stateOf(of), Deploy: health.Deploy{Revision: d.Revision, State: d.State, Author: d.Author, Started: d.Started}}
		slices.SortFunc(of, func(a, b *verdict) int { return cmp.Compare(a.Name, b.Name) })
		var backups []time.Time
		for _, v := range of {
			v.LastBackup = oldest(v.backups)
			app.Services, backups = append(app.Services, v.Service), append(backups, v.backups...)
		}
		app.LastBackup = oldest(backups)
		list = append(list, app)
	}
	slices.SortFunc(list, func(a, b health.App) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(b.Stack, a.Stack)) })
	return list
}

// stateOf calls an app down when all that its users call is down: the services with routes, or else those with published ports, or else all
// that should run.
func stateOf(services []*verdict) health.State {
	if !slices.ContainsFunc(services, func(v *verdict) bool { return v.State != health.Healthy }) {
		return health.Healthy
	}
	for _, called := range []func(*verdict) bool{
		(*verdict).routed,
		(*verdict).publishes,
		func(v *verdict) bool { return v.Wanted > 0 },
	} {
		if slices.ContainsFunc(services, func(v *verdict) bool { return called(v) && v.State != health.Down }) {
			break
		}
		if slices.ContainsFunc(services, called) {
			return health.Down
		}
	}
	return health.Degraded
}

// Collect adds the states as metrics.
func (j *Judge) Collect(set *metric.Set) {
	list, err := j.Apps(time.Now())
	if err != nil { // no sample is better than a wrong one; package alerts logs the error
		return
	}
	value := map[health.State]float64{health.Healthy: 1, health.Degraded: 0.5}
	const help = "1 if healthy, 0.5 if degraded, 0 if down."
	for _, app := range list {
		if app.Stack != "" {
			set.Add("skein_stack_health", help, value[app.State], "stack", app.Stack)
		}
		for _, s := range app.Services {
			set.Add("skein_service_health", help, value[s.State], "service", s.Name, "stack", app.Stack)
		}
	}
}
