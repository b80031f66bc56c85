package dispatcher

import (
	"maps"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/dependson"
	"skein/manager/store/routestate"
	"skein/manager/store/serving"
	"skein/manager/store/stopstate"
	"skein/manager/store/updatestate"
	"skein/runtime/errkind"
)

// dirty is what must be looked at in the next round.
type dirty struct {
	all      bool
	drains   bool
	gathered bool                               // changes of tables are due
	graphs   bool                               // of package dependson
	stops    bool                               // a stack was stopped or started
	keys     [store.KindAttachment + 1][]string // by kind; an object may be in it twice
	count    int
}

func (x *dirty) mark(kind store.Kind, id string) {
	if int(kind) < len(x.keys) {
		x.keys[kind] = append(x.keys[kind], id)
		x.count++
	}
}

func (x *dirty) add(keys []store.Key, overflow bool) {
	x.all = x.all || overflow
	for _, k := range keys {
		if k.Kind != store.KindDocument {
			x.mark(k.Kind, k.ID)
		} else if service, ok := splits.Name(k); ok {
			x.mark(store.KindService, service)
		} else if service, ok := updatestate.ServiceOf(k); ok {
			x.mark(store.KindService, service)
		} else if _, ok := stopstate.Records.Name(k); ok {
			x.stops = true
		} else if _, ok := dependson.Stacks.Name(k); ok {
			x.graphs = true
		} else if _, ok := routestate.Pages.Name(k); ok {
			x.mark(store.KindCluster, "")
		} else if _, ok := routestate.ACMESwitch.Name(k); ok {
			x.mark(store.KindCluster, "")
		}
	}
}

func (x *dirty) markServices(tx store.ReadTx) {
	for _, s := range tx.Services() {
		x.mark(store.KindService, s.Id)
	}
}

// everything marks all that is stored and all that was known.
func (x *dirty) everything(d *Dispatcher, tx store.ReadTx) {
	x.mark(store.KindCluster, "")
	for _, n := range tx.Nodes() {
		x.mark(store.KindNode, n.Id)
	}
	for id := range d.nodes {
		x.mark(store.KindNode, id)
	}
	for _, n := range tx.Networks() {
		x.mark(store.KindNetwork, n.Id)
	}
	for id := range d.spread.tables {
		if id != api.MeshTable {
			x.mark(store.KindNetwork, id)
		}
	}
	x.markServices(tx)
	for id := range d.spread.services {
		x.mark(store.KindService, id)
	}
	tx.EachTask(func(t store.TaskRef) bool {
		x.mark(store.KindTask, t.ID())
		return true
	})
	for id := range d.tasks {
		x.mark(store.KindTask, id)
	}
	for _, a := range tx.Attachments() {
		x.mark(store.KindAttachment, a.Id)
	}
	for id := range d.attached {
		x.mark(store.KindAttachment, id)
	}
}

// taskEntry is what is known of a task that belongs to a node. There is one for each task of the cluster: it is kept small.
type taskEntry struct {
	node     *node
	template *template // nil: of a task that ended, or of a service that is gone
	nets     []string  // tables of networks it is in; with mesh, the mesh table too

	// What its agent was sent, and in which session.
	sent        *session
	startAfter  int64
	desired     api.TaskState
	endAfter    uint32 // seconds
	templated   bool   // its template counts there
	saidDrain   bool
	oomRank     oomRank
	ifUnhealthy api.UnhealthyOrder

	mesh     bool
	routed   bool // proxies send it requests, or did
	stopping bool // wanted no more, or about to be ended by its node, and live
	drained  bool // every node with a say acknowledged it out of rotation
	queued   bool // in the node's changed

	graphChanged bool // what its service depends on has changed since it was sent
	listenerWait listenerWait
	needsTarget  bool
}

// flush is one round: look at what changed, tell tables before the assignments that need them, then greet some of the new sessions.
func (d *Dispatcher) flush() {
	began := time.Now()
	d.told = 0
	d.dirty.add(d.watcher.Take())
	x := d.dirty
	mayRecord := len(d.listeners.unrecorded) > 0 && !d.listeners.isRecording
	if x.all || x.drains || x.graphs || x.stops || x.gathered || mayRecord || x.count > 0 || len(d.greets)+len(d.spread.reassign) > 0 {
		d.dirty = dirty{}
		d.cfg.Store.View(func(tx store.ReadTx) { d.round(tx, &x) })
	}
	d.flushed = time.Now()
	d.pause = pauseAfter(began.Sub(d.due), d.flushed.Sub(began), d.told)
	if len(d.greets)+len(d.spread.reassign) > 0 {
		d.schedule()
	}
}

// pauseAfter is the pause after a round that came so late, took so long and told so many nodes something.
func pauseAfter(late, took time.Duration, told int) time.Duration {
	return max(gather, min(max(took, time.Duration(told)*messageCost), gatherLimit), lateFactor*min(late, lateLimit/lateFactor))
}

func (d *Dispatcher) round(tx store.ReadTx, x *dirty) {
	if x.all {
		x.everything(d, tx)
	}
	if x.stops {
		x.markServices(tx)
	}
	if d.refresh(tx, x) {
		d.managers = nil
		m, size := d.managerList(tx)
		for _, n := range d.nodes {
			if n.session != nil && n.session.greeted {
				n.session.push(m, size)
			}
		}
	}
	if x.all || len(x.keys[store.KindCluster]) > 0 || len(x.keys[store.KindNode]) > 0 {
		d.spreadCredentials(tx)
		d.refreshUnderlay(tx)
		d.recordConditions()
	}
	d.sendTables(tx.Version())
	d.settleDrains()
	d.refreshEnds(tx)
	sendVersions(tx, d.nodes, x)
	d.sendAssignments(tx)
	for range min(len(d.greets), greetsBound) {
		n := d.greets[0]
		d.greets = d.greets[1:]
		if n.session != nil && !n.session.greeted && d.nodes[n.id] == n {
			d.told++
			d.greet(tx, n)
		}
	}
}

// refresh brings the indexes and tables up to date with the view. It tells whether the list of managers changed.
func (d *Dispatcher) refresh(tx store.ReadTx, x *dirty) (managers bool) {
	d.endsStale = d.endsStale || len(x.keys[store.KindCluster])+len(x.keys[store.KindNode])+len(x.keys[store.KindService]) > 0
	if len(x.keys[store.KindCluster]) > 0 {
		d.refreshCluster(tx)
		d.spread.refreshShared(tx, x)
		d.spread.refreshDownGrace(tx, x)
	}
	for _, id := range x.keys[store.KindNetwork] {
		d.spread.setNetwork(id, tx.Network(id))
	}
	for _, id := range x.keys[store.KindNode] {
		if d.refreshNode(tx, id, x) {
			managers = true
		}
	}
	for _, id := range x.keys[store.KindService] {
		d.refreshSurvey(tx, id)
		if rerouted := d.spread.setRoutes(tx, id); d.spread.setService(id, tx.Service(id)) || rerouted {
			for _, t := range tx.TasksByService(id) {
				x.mark(store.KindTask, t.ID)
			}
		}
	}
	if len(x.keys[store.KindCluster]) > 0 { // after the services: when all is marked, it is taken for one that is gone
		d.spread.setPage(tx)
	}
	d.refreshFallbacks(tx, x)
	d.refreshWithdrawn(tx, x)
	d.refreshLingering(tx, x)
	if x.all || x.graphs {
		d.refreshGraphs(tx, x)
	}
	for _, id := range x.keys[store.KindTask] {
		d.refreshTask(tx, id)
	}
	d.refreshListeners(tx, x)
	d.refreshOOMRanks(tx, x)
	if x.count > 0 {
		d.refreshUnhealthy(tx)
	}
	for _, id := range x.keys[store.KindAttachment] {
		d.refreshAttachment(tx, id)
	}
	return managers
}

func (d *Dispatcher) refreshNode(tx store.ReadTx, id string, x *dirty) (managers bool) {
	rec, n := tx.Node(id), d.nodes[id]
	switch {
	case rec == nil && n == nil:
		return false
	case rec == nil:
		if n.session != nil {
			n.session.end(errNodeRemoved(id))
		}
		delete(d.nodes, id)
		d.spread.removeNode(n.rec.Index)
		return n.rec.Role == api.RoleManager
	case n == nil:
		n = newNode(rec)
		d.nodes[id] = n
		if !n.fenced {
			d.lease(n, n.deadline())
		}
		d.spread.setNode(rec)
		d.markTasks(tx, id, x)
		return rec.Role == api.RoleManager
	}
	old := n.rec
	n.rec = rec
	d.spread.setNode(rec)
	downChanged := (old.Status.GetState() == nodeDown) != (rec.Status.GetState() == nodeDown)
	cutOffChanged := orchestrator.NodeCutOff(old) != orchestrator.NodeCutOff(rec)
	if downChanged || cutOffChanged {
		d.markTasks(tx, id, x)
	}
	if n.session != nil {
		if rec.Status.GetState() == nodeDown {
			d.writer.said(id, &api.Hello{}) // it is here: what was written on its absence is void
		}
		if n.session.isTooOld && old.Availability != rec.Availability {
			n.session.end(errkind.Unavailable("the availability of node %s has changed", rec.Hostname)) // The next greeting goes by it.
		}
		if told := n.session.welcomed; told != rec && tellsMore(told, rec) {
			d.sayWelcome(tx, n.session, rec)
		}
	}
	return old.Role != rec.Role || (rec.Role == api.RoleManager && (old.RpcAddr != rec.RpcAddr || hasLeft(old) != hasLeft(rec)))
}

func (d *Dispatcher) markTasks(tx store.ReadTx, node string, x *dirty) {
	for _, t := range tx.TasksByNode(node) {
		x.mark(store.KindTask, t.ID)
	}
	for _, a := range tx.AttachmentsOfNode(node) {
		x.mark(store.KindAttachment, a.Id)
	}
}

// tellsMore reports whether an agent has to hear of a change of its node's record.
func tellsMore(old, rec *store.Node) bool {
	return old.Role != rec.Role || old.Availability != rec.Availability || old.Name != rec.Name || old.Hostname != rec.Hostname ||
		old.UnderlayAddr != rec.UnderlayAddr || old.Delay.GetMillis() != rec.Delay.GetMillis() || !maps.Equal(old.Labels, rec.Labels)
}

// refreshTask brings one task's entry, endpoints, and its node's needs up to date.
func (d *Dispatcher) refreshTask(tx store.ReadTx, id string) {
	t := tx.Task(id)
	d.soft.settled(id, t)
	d.spread.unhealthy.note(t)
	d.listeners.noteTask(id, t)
	e := d.tasks[id]
	var before []string
	var former *template
	if e != nil {
		before, former = e.tables(), e.template
		d.needNets(e.node, e.nets, -1)
	}
	now, ok := d.entryOf(tx, t)
	switch {
	case !ok && e == nil:
		return
	case !ok:
		d.drop(e, id)
		delete(d.tasks, id)
		e = nil
	case e == nil:
		e = &now
		e.listenerWait = d.listenerWaitOf(tx, t, e)
		if e.listenerWait == listenerWaitUnknown {
			d.firstReports.heldTasks[id] = true
			return
		}
		e.needsTarget = needsTarget(tx, t)
		d.tasks[id] = e
	case e.node != now.node: // never a live one: tasks do not move
		d.drop(e, id)
		*e = now
	default:
		e.nets, e.mesh, e.routed, e.stopping, e.drained = now.nets, now.mesh, now.routed, now.stopping, e.drained && now.stopping
		if now.template != nil || e.sent == nil {
			e.template = now.template
		}
	}
	var tables []string
	if e != nil {
		d.needNets(e.node, e.nets, +1)
		d.use(e.template, +1)
		d.touch(e, id)
		tables = e.tables()
	}
	d.use(former, -1) // after the new one: it may be the same
	for _, table := range tables {
		d.spread.setEndpoint(table, d.endpoint(tx, t, table))
	}
	for _, table := range before {
		if !slices.Contains(tables, table) {
			d.spread.removeEndpoint(table, id)
		}
	}
	if e != nil && e.stopping && !e.drained {
		d.spread.stopping[id] = struct{}{}
	} else {
		delete(d.spread.stopping, id)
	}
}

// drop has a task that is its node's no more taken back from the agent that was sent it.
func (d *Dispatcher) drop(e *taskEntry, id string) {
	n := e.node
	if n.session == nil || e.sent != n.session {
		return
	}
	if e.templated {
		n.session.release(e.template)
	}
	n.removed = append(n.removed, id)
	d.spread.tell(n)
}

// entryOf is false for a task that no node has to know.
func (d *Dispatcher) entryOf(tx store.ReadTx, t *store.Task) (e taskEntry, ok bool) {
	if t == nil || t.NodeID == "" || t.State < api.TaskAssigned || t.State == api.TaskOrphaned || d.nodes[t.NodeID] == nil {
		return e, false
	}
	e.node = d.nodes[t.NodeID]
	if !t.Live() {
		return e, true
	}
	e.template = d.templateOf(tx, t)
	e.stopping = serving.IsLeaving(t) || t.Desired >= api.TaskShutdown
	for _, a := range t.Attachments {
		if d.spread.tables[a.NetworkId] != nil {
			e.nets = append(e.nets, a.NetworkId)
		}
	}
	svc, before := tx.Service(t.ServiceID), d.tasks[t.ID]
	published := svc == nil || len(svc.Ports) > 0 || (before != nil && before.mesh) // of what is published no more clients are still there
	e.routed = d.spread.routes[t.ServiceID].json != nil || before != nil && before.routed
	e.mesh = (published || e.routed) && (t.Gateway4.IsValid() || t.Gateway6.IsValid())
	return e, true
}

func (e *taskEntry) tables() []string {
	if e.mesh {
		return append(slices.Clone(e.nets), api.MeshTable)
	}
	return e.nets
}

// needNets counts the tables that a node needs for a container.
func (d *Dispatcher) needNets(n *node, nets []string, by int) {
	for _, id := range nets {
		n.nets[id] += by
		if n.nets[id] <= 0 {
			delete(n.nets, id)
		}
		d.spread.resubscribe[n] = struct{}{}
	}
}

// touch has a task's assignment looked at.
func (d *Dispatcher) touch(e *taskEntry, task string) {
	if n := e.node; !e.queued && n.session != nil && n.session.greeted {
		e.queued = true
		n.changed = append(n.changed, task)
		d.spread.tell(n)
	}
}
