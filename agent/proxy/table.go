package proxy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"skein/agent"
	"skein/manager/api"
	"skein/manager/api/route"
)

// table is one version of the routes and their tasks. It does not change.
type table struct {
	hosts    map[string][]*target // the longest path first
	services map[string]*service
	backends map[backendKey]*backend // also those that drain
	nodes    map[uint32]*peer
	replaced chan struct{} // closed when there is a newer one
	emptied  chan struct{} // closed when a later one has no route

	whereabouts whereabouts
}

// service is a decoded record of the mesh table.
type service struct {
	route.Service
	record  *api.ServiceEndpoint
	traffic *traffic // passed on from table to table
	targets []*target
	drains  bool // a task is ending its requests, and its successor may be waiting for that

	ejector       *ejector
	updatingSince time.Time // when this node first saw the update in progress
}

// target is a route with its ready tasks.
type target struct {
	route.Route
	service      *service
	totals       *totals // passed on from table to table
	rest, canary pool    // canary: those that the service's split names
	sticky       map[string]*backend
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

// next builds the table that follows t. Counters and connections to tasks are carried over.
func (t *table) next(mesh agent.Table, site string, log *slog.Logger) *table {
	n := &table{hosts: map[string][]*target{}, services: map[string]*service{}, backends: make(map[backendKey]*backend, len(t.backends)), nodes: map[uint32]*peer{}, replaced: make(chan struct{})}
	for id, rec := range mesh.Services.All() {
		if len(rec.RoutesJson) == 0 {
			continue
		}
		if err := n.addService(rec, t.services[id]); err != nil {
			log.Error("the routes of a service cannot be read", "service", rec.Name, "err", err)
		}
	}
	if !n.active() {
		return n
	}
	for e := range mesh.Endpoints.Values() {
		n.addEndpoint(e, site != "" && mesh.Nodes.Get(e.NodeIndex).GetSite() == site, t)
	}
	for _, s := range n.services {
		for _, to := range s.targets {
			s.ejector.keepHalf(to.rest.backends)
		}
	}
	n.reservePage()
	for _, targets := range n.hosts {
		slices.SortFunc(targets, func(a, b *target) int {
			return cmp.Or(len(b.Path)-len(a.Path), cmp.Compare(a.service.Created, b.service.Created), cmp.Compare(a.service.record.ServiceId, b.service.record.ServiceId))
		})
	}
	return n
}

func (t *table) addService(rec *api.ServiceEndpoint, old *service) error {
	if old == nil {
		old = &service{traffic: &traffic{}, ejector: &ejector{}}
	}
	s := &service{record: rec, traffic: old.traffic, ejector: old.ejector, updatingSince: old.updatingSince}
	if bytes.Equal(old.record.GetRoutesJson(), rec.RoutesJson) {
		s.Service = old.Service
	} else if err := json.Unmarshal(rec.RoutesJson, &s.Service); err != nil {
		return err
	}
	if s.Updating && !old.Updating {
		s.updatingSince = time.Now()
	}
	for _, r := range s.Routes {
		to := &target{Route: r, service: s, totals: old.totalsOf(r), sticky: map[string]*backend{}}
		s.targets, t.hosts[r.Host] = append(s.targets, to), append(t.hosts[r.Host], to)
	}
	t.services[rec.ServiceId] = s
	return nil
}

func (t *table) addEndpoint(e *api.TaskEndpoint, near bool, old *table) {
	s := t.services[e.ServiceId]
	if s == nil || len(e.RoutePorts) != len(s.targets) {
		return
	}
	addr, err := netip.ParseAddr(e.Addr4)
	if err != nil {
		return
	}
	s.drains = s.drains || e.State == stateDraining
	if t.nodes[e.NodeIndex] == nil {
		t.nodes[e.NodeIndex] = cmp.Or(old.nodes[e.NodeIndex], &peer{})
	}
	for i, to := range s.targets {
		key := backendKey{e.TaskId, netip.AddrPortFrom(addr, uint16(e.RoutePorts[i])), e.Revision, to.Timeout}
		b := cmp.Or(t.backends[key], old.backends[key])
		if e.State == stateReady {
			if b == nil || b.draining { // a task that returns to rotation must not inherit the end of its streams
				b = newBackend(key, t.nodes[e.NodeIndex])
			}
			to.add(b, near)
		}
		if b == nil {
			continue
		}
		t.backends[key] = b
		if e.State == stateDraining && s.StreamGrace > 0 && !b.draining {
			b.draining = true
			time.AfterFunc(s.StreamGrace, b.endStreams)
		}
	}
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

func (to *target) add(b *backend, near bool) {
	p := to.poolOf(b)
	p.backends = append(p.backends, b)
	if near {
		p.near = append(p.near, b)
	}
	if to.Sticky {
		to.sticky[b.cookie] = b
	}
}

func (to *target) poolOf(b *backend) *pool {
	if split := to.service.Split; split != nil && slices.Contains(split.Revisions, b.revision) {
		return &to.canary
	}
	return &to.rest
}

// pick chooses a task that was not tried; nil if there is none.
func (to *target) pick(s session, tried []*backend, trial trial) *backend {
	first, second, strict := &to.rest, &to.canary, false
	split := to.service.Split
	if split != nil {
		if s.version.draw(split) {
			first, second = second, first
		}
		strict = !divides(split) && len(first.backends) > 0
	}
	if b := to.sticky[s.task]; b != nil && !slices.Contains(tried, b) && (!strict || to.poolOf(b) == first) {
		if !b.record.ejection.Load().endsSessions() || trial.covers(b) {
			return b
		}
		if divides(split) { // the client changes its task, and keeps its version
			first, second = &to.rest, &to.canary
		}
	}
	if split == nil && s.version.isNew { // the rolling update after a promotion takes nobody back
		if b := first.pick(choice{tried: tried, trial: trial, oldest: s.version.canary}); b != nil {
			return b
		}
	}
	if b := first.pick(choice{tried: tried, trial: trial}); b != nil || strict {
		return b
	}
	return second.pick(choice{tried: tried, trial: trial})
}
