package proxy

import (
	"log/slog"
	"maps"
	"net/netip"
	"slices"

	"skein/agent"
	"skein/agent/proxy/lasting"
	"skein/manager/api"
)

// builder follows the mesh table, and touches only the services and tasks whose records have changed. Proxy.mu guards it.
type builder struct {
	log     *slog.Logger
	self    uint32
	mesh    agent.Table         // as it was applied last
	tasks   map[string]*taskSet // by service; also of those without routes, which may get some
	peers   map[uint32]*peer
	census  census
	pending map[string]*taskSet // those with stale tasks
}

// taskSet is the tasks of one service.
type taskSet struct {
	byID     map[string]*task
	stale    map[string]*task // to be placed again before the next table
	draining int
}

// task is what the builder remembers of an endpoint.
type task struct {
	endpoint *api.TaskEndpoint // nil: it has left the mesh table
	backends []*backend        // routes with the same port and timeout share one
	counted  *api.TaskEndpoint // what the census has of it
	drains   bool

	streams lasting.Tally
	drain   lasting.Drain
}

// departure is a backend that has left rotation, with the state of its task.
type departure struct {
	backend *backend
	state   string
}

func newBuilder(log *slog.Logger) *builder {
	return &builder{log: log, tasks: map[string]*taskSet{}, peers: map[uint32]*peer{}, census: newCensus(), pending: map[string]*taskSet{}}
}

// apply returns the table that follows old, and the backends to disconnect once requests use that table.
func (u *builder) apply(old *table, tables agent.Tables) (*table, []departure) {
	before := u.mesh
	u.mesh = tables.Mesh
	next := &table{routes: u.applyServices(old.routes, before), replaced: make(chan struct{})}
	u.applyNodes(before, tables.NodeIndex)
	for change := range u.mesh.Endpoints.Since(before.Endpoints) {
		if change.Old != nil {
			u.setEndpoint(change.Old.ServiceId, change.Key, nil)
		}
		if change.New != nil {
			u.setEndpoint(change.New.ServiceId, change.Key, change.New)
		}
	}
	var departures []departure
	for id, set := range u.pending {
		departures = append(departures, u.place(set, next.services[id])...)
		if s := old.services[id]; s != nil {
			next.changedQueues = append(next.changedQueues, &s.traffic.queue)
		}
		if len(set.byID) == 0 {
			delete(u.tasks, id)
		}
	}
	u.pending = map[string]*taskSet{}
	return next, departures
}

func (u *builder) applyServices(old routes, before agent.Table) routes {
	changed := map[string]*service{}
	for change := range u.mesh.Services.Since(before.Services) {
		id, record := change.Key, change.New
		s, err := newService(record, old.services[id])
		if err != nil {
			u.log.Error("the routes of a service cannot be read", "service", record.Name, "err", err)
		}
		if s != nil || old.services[id] != nil {
			changed[id] = s
			u.markService(id) // its new targets have no tasks yet
		}
	}
	return old.with(changed)
}

// applyNodes marks all tasks as stale if what is near to this node has changed, which takes a new label or a new cluster.
func (u *builder) applyNodes(before agent.Table, self uint32) {
	moved := self != u.self
	for change := range u.mesh.Nodes.Since(before.Nodes) {
		if change.New == nil {
			delete(u.peers, change.Key)
		}
		matters := change.Key == self || u.census.readyOn[change.Key] > 0
		if matters && change.New.GetSite() != change.Old.GetSite() {
			moved = true
		}
	}
	if !moved {
		return
	}
	u.self = self
	u.census = newCensus()
	for id, set := range u.tasks {
		u.markService(id)
		for _, t := range set.byID {
			t.counted = nil
		}
	}
}

func (u *builder) markService(serviceID string) {
	if set := u.tasks[serviceID]; set != nil {
		set.stale = maps.Clone(set.byID)
		u.pending[serviceID] = set
	}
}

func (u *builder) setEndpoint(serviceID, taskID string, e *api.TaskEndpoint) {
	set := u.tasks[serviceID]
	if set == nil {
		set = &taskSet{byID: map[string]*task{}, stale: map[string]*task{}}
		u.tasks[serviceID] = set
	}
	t := set.byID[taskID]
	if t == nil {
		t = &task{}
		set.byID[taskID] = t
	}
	t.endpoint = e
	set.stale[taskID] = t
	u.pending[serviceID] = set
}

// place brings the routes of a service up to date with its stale tasks. The service is nil if it has no routes.
func (u *builder) place(set *taskSet, s *service) (departures []departure) {
	changes := map[*target][]membership{}
	for id, t := range set.stale {
		state := t.endpoint.GetState()
		keys := backendKeys(t.endpoint, s)
		former := t.backends
		t.backends = u.backendsFor(t, keys)
		for _, b := range former {
			if state != stateReady || !slices.Contains(t.backends, b) {
				b.retired.Store(true) // before it leaves rotation: a request that has failed on it then waits for its successor
				departures = append(departures, departure{b, state})
			}
		}
		u.recount(t, s != nil)
		drainedBefore := t.drains
		set.setDrains(t, state == stateDraining && len(keys) > 0)
		if t.endpoint == nil {
			delete(set.byID, id)
		}
		if s == nil {
			continue
		}
		if t.drains && !drainedBefore {
			s.lastDrainingPage.setNow()
		}
		if t.drains {
			t.drain.Begin(s.StreamGrace)
		} else if state == stateReady {
			t.drain.Cancel()
		}
		for i, to := range s.targets {
			if state == stateReady && len(keys) > 0 {
				changes[to] = append(changes[to], membership{backend: withKey(t.backends, keys[i]), ready: true, near: u.near(t.endpoint)})
			} else if t.drains && withKey(t.backends, keys[i]) != nil {
				changes[to] = append(changes[to], membership{backend: withKey(t.backends, keys[i]), drains: true})
			} else if len(former) > 0 {
				changes[to] = append(changes[to], membership{backend: former[0]}) // any backend of a task stands for it
			}
		}
	}
	set.stale = map[string]*task{}
	if s != nil {
		s.rotate(changes, set.draining > 0)
	}
	return departures
}

// backendKeys returns the key of a task's backend for each route of its service, or none if the task takes no requests of proxies.
func backendKeys(e *api.TaskEndpoint, s *service) (keys []backendKey) {
	if e == nil || s == nil || len(e.RoutePorts) != len(s.targets) {
		return nil
	}
	addr, err := netip.ParseAddr(e.Addr4)
	if err != nil {
		return nil
	}
	for i, to := range s.targets {
		keys = append(keys, backendKey{e.TaskId, netip.AddrPortFrom(addr, uint16(e.RoutePorts[i])), e.Revision, to.Timeout})
	}
	return keys
}

// backendsFor keeps the backends that a task has for the keys, with their connections. A ready task also gets the missing ones.
func (u *builder) backendsFor(t *task, keys []backendKey) (backends []*backend) {
	for _, key := range keys {
		if withKey(backends, key) != nil {
			continue
		}
		b := withKey(t.backends, key)
		if t.endpoint.State == stateReady {
			if b == nil {
				b = newBackend(key, u.peer(t.endpoint.NodeIndex), t)
				b.places = placesAt(key, slices.Concat(t.backends, backends))
			}
			b.retired.Store(false)
		}
		if b != nil {
			backends = append(backends, b)
		}
	}
	return backends
}

func withKey(backends []*backend, key backendKey) *backend {
	for _, b := range backends {
		if b.backendKey == key {
			return b
		}
	}
	return nil
}

func (u *builder) peer(index uint32) *peer {
	if u.peers[index] == nil {
		u.peers[index] = &peer{}
	}
	return u.peers[index]
}

func (u *builder) near(e *api.TaskEndpoint) bool {
	site := u.mesh.Nodes.Get(u.self).GetSite()
	return site != "" && u.mesh.Nodes.Get(e.NodeIndex).GetSite() == site
}

func (u *builder) recount(t *task, routed bool) {
	u.census.add(t.counted, u.self, -1)
	t.counted = nil
	if routed {
		t.counted = t.endpoint
	}
	u.census.add(t.counted, u.self, +1)
}

func (set *taskSet) setDrains(t *task, drains bool) {
	if t.drains {
		set.draining--
	}
	t.drains = drains
	if t.drains {
		set.draining++
	}
}
