// Package apps is the one judge of health. It finds the conditions of services, volumes, certificates, nodes and the cluster, and from
// them the states of apps. It stores nothing. See DESIGN.md.
package apps

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/metric"
	"skein/manager/api/oneoff"
	"skein/manager/api/project"
	"skein/manager/api/recoverypb"
	"skein/manager/api/relayed"
	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/dispatcher"
	"skein/manager/dispatcher/clones"
	"skein/manager/feature"
	"skein/manager/feature/metrics"
	"skein/manager/feature/survival"
	"skein/manager/store"
	"skein/manager/store/decision"
)

const maxText = 400 // characters of a condition

// Judge is safe for concurrent use. Its functions give what the leader knows beyond the store.
type Judge struct {
	Store *store.Store
	// Counted returns what the proxies have counted in this term, by the service's id.
	Counted func() map[string]route.Counters
	// Open returns how many requests the tasks of a service have open, WebSockets included.
	Open func(serviceID string) int
	// Test asks for the front page of each route of a service that can be tested.
	Test func(ctx context.Context, serviceID string) []diagnose.TestAnswer
	// LastKill says when the kernel last killed a process in one of a service's running tasks, and whether all were measured.
	LastKill func(serviceID string) (at time.Time, measured bool)
	// FailedLookups returns the names without a dot that a service's running tasks could not resolve lately.
	FailedLookups func(serviceID string) []string
	// MetricError says why the metric by which a service is scaled cannot be read.
	MetricError func(serviceID string) error
	// Log returns the last lines that the tasks of a service have written on a node since a time.
	Log func(ctx context.Context, nodeID, service string, since time.Time) []string
	// Disk returns zeros for a node that was not measured.
	Disk func(nodeID string) (usedBytes, sizeBytes int64)
	View func() LeaderView
	// ClosedPorts returns, by the service's id, the published ports that lead to no listener. It may be nil.
	ClosedPorts func(ctx context.Context) (map[string]dispatcher.ClosedPorts, error)

	tallies  tallies
	crashes  crashHistories
	sites    sites
	logLines logLines
	spreads  lostSpreads

	Forecaster survival.Forecaster
}

// LeaderView is what the leader knows of the other managers, of a second cluster, of second machines and of relays.
type LeaderView struct {
	Quorum   metrics.Quorum
	Recovery recoverypb.Status
	Clones   []clones.Clone
	// Relayed are the nodes that should not need a relay. With RelaysUnsettled, an empty list does not show that there are none.
	Relayed         []relayed.Pair
	RelaysUnsettled bool
}

// Report is the judgement at one time.
type Report struct {
	Apps       []health.App       // by name
	Conditions []health.Condition // the worst first
	// Unsure are conditions that do not hold, and are not known to be over either. They have no text.
	Unsure []health.Condition
	// Unchecked are the codes whose rules could not run, because a document does not decode.
	Unchecked []health.Code
}

// Feature answers GET /skein/apps and /skein/conditions.
func (j *Judge) Feature() feature.Feature {
	listApps := func(ctx context.Context, r feature.Request) ([]health.App, error) {
		report, err := j.ReportWithAdvice(ctx, time.Now())
		if name := r.Query.Get("survival"); name != "" && err == nil {
			j.addSurvival(ctx, report.Apps, name)
		}
		return report.Apps, err
	}
	listConditions := func(ctx context.Context, _ feature.Request) ([]health.Condition, error) {
		report, err := j.ReportWithAdvice(ctx, time.Now())
		return report.Conditions, err
	}
	return feature.Feature{Name: "apps", Lead: j.watchSites, Routes: feature.Routes(
		endpoint.Bind(endpoint.ListApps, listApps),
		endpoint.Bind(endpoint.ListConditions, listConditions),
	)}
}

// verdict is a judgement in the making.
type verdict struct {
	health.Service
	svc        *store.Service
	now        time.Time
	backups    []time.Time   // the last good one of each volume that should have any; zero: none
	witnesses  []string      // ids of a few nodes that have its logs, those with a failed task first
	stop       *project.Stop // of its stack
	closedPort string        // why a route cannot reach a task that runs
	heldNode   string        // the subject of the node that is held back with the first of its missing tasks
}

func newVerdict(svc *store.Service, now time.Time) *verdict {
	return &verdict{Service: health.Service{Name: svc.Name, ID: svc.Id, State: health.Healthy}, svc: svc, now: now}
}

func (v *verdict) add(state health.State, code health.Code, format string, args ...any) {
	v.addReason(health.Reason{Code: code, State: state, Text: fmt.Sprintf(format, args...), Alert: code.AlertKind()})
}

func (v *verdict) advise(code health.Code, text, fix string) {
	v.addReason(health.Reason{Code: code, State: health.Healthy, Text: text, Fix: fix})
}

// addReason keeps the first reason of each code.
func (v *verdict) addReason(r health.Reason) {
	if v.Has(r.Code) {
		return
	}
	r.Text = decision.OneLine(r.Text, maxText)
	v.Reasons = append(v.Reasons, r)
	slices.SortStableFunc(v.Reasons, worstFirst)
	v.State = v.Reasons[0].State
}

func worstFirst(a, b health.Reason) int {
	order := []health.State{health.Down, health.Degraded, health.Healthy}
	return slices.Index(order, a.State) - slices.Index(order, b.State)
}

func (v *verdict) stack() string { return v.svc.Spec.Labels[api.StackLabel] }

func (v *verdict) subject() string { return ofService("", v.svc).Subject() }

func (v *verdict) doubt(code health.Code) {
	if !slices.Contains(v.Unsure, code) {
		v.Unsure = append(v.Unsure, code)
	}
}

// Report judges everything. If a document does not decode there is an error, beside what can be said without it.
func (j *Judge) Report(ctx context.Context, now time.Time) (Report, error) {
	f := j.find(now)
	j.quoteLogs(ctx, f.services, now)
	return f.report(), f.err
}

// ReportWithAdvice is the Report for people. Alerts and metrics do not pay for the conditions that are always advice.
func (j *Judge) ReportWithAdvice(ctx context.Context, now time.Time) (Report, error) {
	f := j.find(now)
	j.quoteLogs(ctx, f.services, now)

	lostSpreads := j.lostSpreads(now)
	for _, v := range f.services {
		v.lostSpread(lostSpreads[v.ID])
		if v.Running < v.Wanted {
			j.viewForAdvice(v.stopWait)
		}
		if v.Has(health.CrashLoop) {
			seen := j.crashes.of(v.ID)
			j.viewForAdvice(func(tx store.ReadTx) { v.blameLastChange(tx, seen, f.latestDeploys[v.stack()]) })
		}
		if v.isUpdating() {
			j.viewForAdvice(func(tx store.ReadTx) { v.update(tx, f.stuckDeploys[v.stack()]) })
		}
	}
	return f.report(), f.err
}

// viewForAdvice gives a rule a view of its own, because writes wait for views.
func (j *Judge) viewForAdvice(rule func(store.ReadTx)) {
	j.Store.View(func(tx store.ReadTx) {
		_ = store.Try(func() { rule(tx) }) // If a document does not decode, the health is still worth an answer.
	})
}

func (j *Judge) find(now time.Time) *findings {
	f := &findings{now: now, services: map[string]*verdict{}}
	services := j.judgeTasks(f)
	counted := j.Counted()
	var changes map[string]change
	j.Store.View(func(tx store.ReadTx) { changes = lastChanges(tx) })
	for _, svc := range services {
		v := f.services[svc.Name]
		if v.Stopped {
			continue
		}
		j.sites.judge(v, counted[svc.Id], changes[svc.Id])
		v.explainClosedPort()
		lastKill, measured := j.LastKill(svc.Id)
		v.kills(lastKill, measured)
		v.lookups(j.FailedLookups(svc.Id), measured, services)
		v.metric(j.MetricError(svc.Id))
		v.pausedUpdate()
	}
	j.judgePublishedPorts(f.services)
	blameDependencies(f.services)
	view := j.View()
	j.Store.View(func(tx store.ReadTx) {
		f.try(func() { f.memberSets(tx) }, health.MemberWaits)
		f.cluster(tx, view, j.Disk)
	})
	return f
}

// judgeTasks begins the verdict of each service with what its tasks show, and returns the services.
func (j *Judge) judgeTasks(f *findings) (services []*store.Service) {
	j.tallies.mu.Lock()
	defer j.tallies.mu.Unlock()
	var unfit map[string]*store.Node
	j.Store.View(func(tx store.ReadTx) {
		services = judgedServices(tx)
		unfit = unfitNodes(tx)
		j.tallies.dropOutdated(tx)
	})
	for _, svc := range services {
		v := newVerdict(svc, f.now)
		f.services[svc.Name] = v
		j.Store.View(func(tx store.ReadTx) { // a view each: writes wait for views
			f.try(func() {
				if v.judgeStopped(tx) {
					return
				}
				slots := j.tallies.of(tx, svc, unfit, f.now)
				*v = slots.verdictAt(f.now)
				v.tasks(tx, slots)
			}, health.NoTask, health.CrashLoop, health.Unhealthy, health.Memory, health.JobFailed)
		})
	}

	j.crashes.note(f.services)
	return services
}

// judgedServices leaves out one-off commands. Whoever runs one gets its result.
func judgedServices(tx store.ReadTx) []*store.Service {
	return slices.DeleteFunc(slices.Clone(tx.Services()), func(svc *store.Service) bool { return oneoff.Is(svc.Spec) })
}

// appKey tells a stack from a service of the same name that belongs to none.
type appKey struct{ name, stack string }

func group(verdicts map[string]*verdict, deploys map[string]project.Deploy) []health.App {
	members := map[appKey][]*verdict{}
	for _, v := range verdicts {
		stack := v.svc.Spec.Labels[api.StackLabel]
		k := appKey{cmp.Or(stack, v.Name), stack}
		members[k] = append(members[k], v)
	}
	list := []health.App{}
	for k, of := range members {
		d := deploys[k.stack]
		app := health.App{Name: k.name, Stack: k.stack, State: stateOf(of), Deploy: health.Deploy{Revision: d.Revision, State: d.State, Author: d.Author, ClaimedBy: d.ClaimedBy, Started: d.Started}}
		slices.SortFunc(of, func(a, b *verdict) int { return cmp.Compare(a.Name, b.Name) })
		var backups []time.Time
		for _, v := range of {
			app.Stopped = cmp.Or(app.Stopped, v.stop)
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
	f := j.find(time.Now())
	if f.err != nil { // no sample is better than a wrong one; package alerts logs the error
		return
	}
	addStates(set, f.report().Apps)
}

func addStates(set *metric.Set, apps []health.App) {
	value := map[health.State]float64{health.Healthy: 1, health.Degraded: 0.5}
	const help = "1 if healthy, 0.5 if degraded, 0 if down."

	for _, app := range apps {
		if app.Stack != "" {
			set.Add("skein_stack_health", help, value[app.State], "stack", app.Stack)
			set.Add("skein_stack_stopped", "1 if the stack is stopped, else 0.", metric.Bool(app.Stopped != nil), "stack", app.Stack)
		}
		for _, s := range app.Services {
			set.Add("skein_service_health", help, value[s.State], "service", s.Name, "stack", app.Stack)
		}
	}
}
