package proxy

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"skein/agent/proxy/learned"
	"skein/agent/proxy/queue"
	"skein/manager/api"
	"skein/manager/api/route"
)

// table is one version of what the proxy knows. Only the rotations of its targets change, and a newer table follows each such change.
type table struct {
	routes
	replaced chan struct{} // closed when there is a newer one
	emptied  chan struct{} // closed when a later one has no route

	whereabouts whereabouts
	// changedQueues are those of the services whose routes or tasks differ from the table before.
	changedQueues []*queue.Queue
}

// routes is shared from table to table until the record of a service changes.
type routes struct {
	hosts    map[string][]*target // in the order of compareTargets
	services map[string]*service
}

// service is a decoded record of the mesh table.
type service struct {
	route.Service
	record  *api.ServiceEndpoint
	traffic *traffic       // passed on from table to table
	learned *learned.Limit // likewise; nil: it may learn none
	targets []*target
	drains  atomic.Bool // a task is ending its requests, and its successor may be waiting for that

	ejector       *ejector
	updatingSince time.Time // when this node first saw the update in progress

	// lastDrainingPage is when a task last left rotation, or ended an ordinary request after that. It is passed on from table to table.
	lastDrainingPage *moment
}

// target is a route with its ready tasks.
type target struct {
	route.Route
	service  *service
	totals   *totals // passed on from table to table
	rotation atomic.Pointer[rotation]
}

func (t *table) active() bool { return len(t.services) > 0 }

// trusts reports whether an address is a trusted proxy of any route: a connection has no route before its first request.
func (t *table) trusts(a netip.Addr) bool {
	for _, s := range t.services {
		for _, r := range s.Routes {
			if slices.ContainsFunc(r.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(a) }) {
				return true
			}
		}
	}
	return false
}

// with returns the routes after a change of some services, of which those that are nil have no routes any more.
func (r routes) with(changed map[string]*service) routes {
	if len(changed) == 0 {
		return r
	}
	next := routes{hosts: make(map[string][]*target, len(r.hosts)), services: make(map[string]*service, len(r.services))}
	maps.Copy(next.hosts, r.hosts)
	maps.Copy(next.services, r.services)
	for id, s := range changed {
		if old := r.services[id]; old != nil {
			delete(next.services, id)
			next.removeTargets(old)
		}
		if s != nil {
			next.services[id] = s
			next.addTargets(s)
		}
	}
	return next
}

// removeTargets and addTargets copy the list of a host, since requests may be reading it.
func (r routes) removeTargets(s *service) {
	for _, to := range s.targets {
		r.hosts[to.Host] = slices.DeleteFunc(slices.Clone(r.hosts[to.Host]), func(other *target) bool { return other == to })
		if len(r.hosts[to.Host]) == 0 {
			delete(r.hosts, to.Host)
		}
	}
}

func (r routes) addTargets(s *service) {
	for _, to := range s.targets {
		targets := r.hosts[to.Host]
		at, _ := slices.BinarySearchFunc(targets, to, compareTargets)
		r.hosts[to.Host] = slices.Concat(targets[:at], []*target{to}, targets[at:])
	}
}

// compareTargets puts the longest path first, then the oldest service. The web page precedes all, which leaves them no path of its host.
func compareTargets(a, b *target) int {
	switch {
	case a.isPage() && !b.isPage():
		return -1
	case b.isPage() && !a.isPage():
		return +1
	}
	return cmp.Or(len(b.Path)-len(a.Path), cmp.Compare(a.service.Created, b.service.Created), cmp.Compare(a.service.record.ServiceId, b.service.record.ServiceId))
}

// newService decodes a record, and carries the counters of the one before over. It returns nil if the record is nil or has no routes.
func newService(record *api.ServiceEndpoint, old *service) (*service, error) {
	if len(record.GetRoutesJson()) == 0 {
		return nil, nil
	}
	if old == nil {
		old = &service{traffic: &traffic{}, ejector: &ejector{}, lastDrainingPage: &moment{}}
	}
	s := &service{record: record, traffic: old.traffic, ejector: old.ejector, updatingSince: old.updatingSince, lastDrainingPage: old.lastDrainingPage}
	if err := json.Unmarshal(record.RoutesJson, &s.Service); err != nil {
		return nil, err
	}
	s.learned = s.carryLimit(old)
	if s.Updating && !old.Updating {
		s.updatingSince = time.Now()
	}
	for _, r := range s.Routes {
		to := &target{Route: r, service: s, totals: old.totalsOf(r)}
		to.rotation.Store(&rotation{})
		s.targets = append(s.targets, to)
	}
	return s, nil
}

// rotate changes the tasks of the service's routes.
func (s *service) rotate(changes map[*target][]membership, drains bool) {
	// A request that finds no task must already see the drain that it is to wait for.
	if drains {
		s.drains.Store(true)
	}
	for to, list := range changes {
		to.rotate(list)
	}
	s.drains.Store(drains)
}

// find returns the route with the longest path of the host, else of the wildcard above it; nil if there is none.
func (t *table) find(host, path string) *target {
	if to := covering(t.hosts[host], path); to != nil {
		return to
	}
	return covering(t.hosts[t.fallback(host)], path)
}

func covering(targets []*target, path string) *target {
	for _, to := range targets {
		if to.Covers(path) {
			return to
		}
	}
	return nil
}

// stripped returns the prefix that is taken off the paths of requests.
func (to *target) stripped() string {
	if !to.StripPath {
		return ""
	}
	return strings.TrimSuffix(to.Path, "/")
}
