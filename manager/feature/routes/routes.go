// Package routes is the leader's side of the nodes' HTTP proxies: it hands out certificates, adds up traffic, and lists routes.
// The routes themselves and their tasks reach the nodes in the dispatcher's mesh table.
package routes

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/runtime/errkind"
)

// Proxies stands for the proxies of all nodes.
type Proxies struct {
	api.UnimplementedRoutesServer
	env     feature.Env
	held    atomic.Pointer[chan struct{}]
	agreed  chan string          // capacity route.MaxReportedDomains
	visited chan string          // the same
	term    atomic.Pointer[term] // nil while another manager leads

	comparisons comparisons
}

// term is what a leader knows of the proxies. None of it is stored.
type term struct {
	since time.Time
	ended <-chan struct{}

	mu       sync.Mutex
	reports  map[string]report // the last one of each node
	traffic  map[string]*tally // by service id
	followed map[string]uint64 // by node: the version of the store whose certificates it has
	changed  chan struct{}     // closed and replaced when certificates or challenges change
	progress chan struct{}     // the same for followed, and for nodes
}

// New returns the proxies as a manager sees them.
func New(env feature.Env) *Proxies {
	p := &Proxies{env: env, agreed: make(chan string, route.MaxReportedDomains)}
	p.visited = make(chan string, route.MaxReportedDomains)
	p.held.Store(new(make(chan struct{})))
	return p
}

// Feature joins them to the manager.
func (p *Proxies) Feature() feature.Feature {
	return feature.Feature{
		Name: "routes", Lead: p.lead, Services: map[*grpc.ServiceDesc]any{&api.Routes_ServiceDesc: p},
		Routes: feature.Routes(endpoint.Bind(endpoint.ListRoutes, p.list)),
	}
}

func (p *Proxies) lead(ctx context.Context) error {
	w := p.env.Store.Watch(store.KindDocument, store.KindNode, store.KindService, store.KindCluster)
	defer w.Close()
	t := &term{since: time.Now(), ended: ctx.Done(), reports: map[string]report{}, traffic: map[string]*tally{},
		followed: map[string]uint64{}, changed: make(chan struct{}), progress: make(chan struct{})}
	p.term.Store(t)
	defer p.term.CompareAndSwap(t, nil)
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.C():
		}
		keys, overflow := w.Take()
		p.view(t, func(tx store.ReadTx) { t.notice(tx, keys, overflow) })
	}
}

// view calls f with the term locked.
func (p *Proxies) view(t *term, f func(store.ReadTx)) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return p.env.Store.View(f)
}

// notice wakes those who wait for a change, and forgets what was removed.
func (t *term) notice(tx store.ReadTx, keys []store.Key, certificates bool) {
	for _, k := range keys {
		_, certificate := routestate.Certificates.Name(k)
		_, challenge := routestate.Challenges.Name(k)
		switch {
		case certificate || challenge:
			certificates = true
		case k.Kind == store.KindService && tx.Service(k.ID) == nil:
			delete(t.traffic, k.ID)
		case k.Kind == store.KindNode && tx.Node(k.ID) == nil:
			delete(t.reports, k.ID)
			delete(t.followed, k.ID)
		}
	}
	if certificates {
		broadcast(&t.changed)
	}
	broadcast(&t.progress)
}

func broadcast(c *chan struct{}) {
	close(*c)
	*c = make(chan struct{})
}

func errNotLeading() error {
	return errkind.Unavailable("routes: this manager is not the leader")
}

// Host is a name that is to be served by HTTPS.
type Host struct{ Name, ServiceID, Stack string }

// Hosts lists the hosts of routes that want a certificate, each once, with one of its services.
func Hosts(tx store.ReadTx) (hosts []Host) {
	seen := map[string]bool{}
	for _, svc := range tx.Services() {
		for _, r := range route.Of(svc.Spec.Labels) {
			if r.HTTPS != route.HTTPSOff && r.Host != route.AnyHost && !seen[r.Host] {
				seen[r.Host] = true
				hosts = append(hosts, Host{r.Host, svc.Id, svc.Spec.Labels[api.StackLabel]})
			}
		}
	}
	return hosts
}
