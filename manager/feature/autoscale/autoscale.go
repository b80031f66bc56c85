// Package autoscale lets the replicas, limits and reservations of services follow their load. It measures only services whose labels ask
// for it, writes only the documents of package adjusted and its own, and records each decision in the transaction that carries it out.
package autoscale

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/load"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/feature/outbound"
	"skein/manager/feature/usage"
	"skein/manager/headroom"
	"skein/manager/store"
	"skein/manager/store/adjusted"
)

const (
	interval     = 2 * time.Second // between rounds
	txnsPerEntry = 32
)

// Proxies count the requests to routes.
type Proxies interface {
	Traffic(serviceID string) route.Traffic
	// Held is closed when a request next waits for a task.
	Held() <-chan struct{}
}

type sampler interface {
	Sample(context.Context, []usage.Task) usage.Round
	Close()
}

type autoscaler struct {
	feature.Env
	proxies      Proxies
	client       *http.Client
	newSampler   func() sampler
	statuses     atomic.Pointer[map[string]load.Status] // of the last round, by service
	metricErrors atomic.Pointer[map[string]error]       // likewise
}

// Autoscaler is the feature, and what it tells the judge of health.
type Autoscaler struct {
	feature.Feature
	// MetricError says why the last request for a service's metric has failed.
	MetricError func(serviceID string) error
}

// New returns the feature.
func New(env feature.Env, proxies Proxies) Autoscaler {
	a := &autoscaler{Env: env, proxies: proxies, client: outbound.Client(env.Store)}
	a.newSampler = func() sampler { return usage.NewSampler(env.Store, env.DialNode) }
	f := feature.Feature{Name: "autoscale", Lead: a.lead, Routes: feature.Routes(
		endpoint.Bind(endpoint.ListLoad, a.list),
		endpoint.Bind(endpoint.GetLoad, a.inspect),
	)}
	return Autoscaler{Feature: f, MetricError: a.metricError}
}

// term is the autoscaler while this manager leads.
type term struct {
	*autoscaler
	sampler    sampler
	services   map[string]*service
	background sync.WaitGroup
}

func (a *autoscaler) lead(ctx context.Context) error {
	t := &term{autoscaler: a, sampler: a.newSampler(), services: map[string]*service{}}
	defer a.statuses.Store(nil)
	defer a.metricErrors.Store(nil)
	defer t.sampler.Close()
	defer t.background.Wait()
	t.background.Go(func() { a.wakeOnRequests(ctx) })
	w := a.Store.Watch(store.KindService)
	defer w.Close()
	t.discover(nil, true)
	var next <-chan time.Time
	for {
		if len(t.services) == 0 {
			t.sampler.Close()
		} else if next == nil {
			next = time.After(interval)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.C():
			t.discover(w.Take())
		case <-next:
			next = nil
			t.round(ctx)
		}
	}
}

func hasLabels(svc *store.Service) bool {
	return svc != nil && (load.Autoscaled(svc.Spec) || load.ResourceMode(svc.Spec) != "")
}

// discover finds the services that have our labels, or have left documents behind.
func (t *term) discover(changed []store.Key, all bool) {
	var ids []string
	t.Store.View(func(tx store.ReadTx) {
		if all {
			ids = slices.Concat(adjusted.Scales.Names(tx, ""), adjusted.Resizes.Names(tx, ""), histories.Names(tx, ""))
			for _, svc := range tx.Services() {
				changed = append(changed, store.Key{ID: svc.Id})
			}
		}
		for _, k := range changed {
			if hasLabels(tx.Service(k.ID)) {
				ids = append(ids, k.ID)
			}
		}
	})
	for _, id := range ids {
		if t.services[id] == nil {
			t.services[id] = &service{id: id}
		}
	}
}

// round measures, decides and commits. What is refused is decided anew in the next one.
func (t *term) round(ctx context.Context) {
	var tasks []usage.Task
	for _, s := range t.services {
		if err := t.Store.View(func(tx store.ReadTx) { tasks = append(tasks, s.refresh(tx)...) }); err != nil {
			t.Log.Error("a service is not measured", "service", s.id, "err", err)
		}
	}
	used := t.sampler.Sample(ctx, tasks)
	now, free, statuses := time.Now(), room{}, map[string]load.Status{}
	var txns []*api.Txn
	metricErrors := map[string]error{}

	// However many services grow, a silent node delays the round only once.
	measuring, cancel := context.WithTimeout(ctx, headroom.MaxWait)
	defer cancel()
	for _, id := range slices.Sorted(maps.Keys(t.services)) {
		s := t.services[id]
		if s.scaler != nil {
			t.pollMetric(ctx, s.scaler, now)
			metricErrors[id] = s.scaler.metric.err
			if s.scaler.routed {
				s.scaler.traffic = t.proxies.Traffic(id)
			}
		}
		txn, err := t.decide(measuring, s, used, free, now)
		if err != nil {
			t.Log.Error("a service does not follow its load", "service", id, "err", err)
		} else if txn != nil {
			txns = append(txns, txn)
		}
		statuses[id] = s.status
	}
	t.commit(ctx, txns)
	t.statuses.Store(&statuses)
	t.metricErrors.Store(&metricErrors)
}

// decide returns the transaction of one service in a round, or nil.
func (t *term) decide(ctx context.Context, s *service, used usage.Round, free room, now time.Time) (*api.Txn, error) {
	var svc *store.Service
	var changes []*api.Change
	err := t.Store.View(func(tx store.ReadTx) {
		svc = tx.Service(s.id)
		changes = s.decide(tx, used, free, now)
		if len(changes) == 0 && !hasLabels(svc) && len(leftovers(tx, s.id)) == 0 {
			delete(t.services, s.id)
		}
	})

	if s.scaler != nil {
		changes = append(s.scaler.takeStep(ctx, t.Headroom, now), changes...)
	}
	if err != nil || len(changes) == 0 {
		return nil, err
	}
	return unlessChanged(s.id, svc, changes), nil
}

// unlessChanged is a transaction that is refused if somebody has written the service since. The service may be nil.
func unlessChanged(id string, svc *store.Service, changes []*api.Change) *api.Txn {
	expect := &api.Expect{Kind: "service", Id: id}
	if svc != nil {
		expect.Version = svc.Meta.GetVersion()
	}
	return &api.Txn{Changes: append([]*api.Change{{Kind: &api.Change_Expect{Expect: expect}}}, changes...)}
}

func (a *autoscaler) commit(ctx context.Context, txns []*api.Txn) {
	for part := range slices.Chunk(txns, txnsPerEntry) {
		if _, _, err := a.Store.Batch(ctx, part); err != nil && ctx.Err() == nil {
			a.Log.Warn("store what the autoscaler decided", "err", err)
		}
	}
}
