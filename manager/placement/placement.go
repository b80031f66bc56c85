// Package placement is the controller that gives pending tasks their nodes.
//
// It mirrors nodes and what tasks hold there in a scheduler, corrected by dirty keys, so that a change costs what changed. Pending tasks of
// one revision are one group; decisions go to the log as placements of several tasks, of which each may be refused alone. A task
// without a suitable node is told why, when the reason changes. Tasks of a higher priority that fit nowhere make
// room by ending less important ones. It writes nothing but placements, reasons, the ends of those, the homes of volumes, and which tasks
// shall move when nodes join.
package placement

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/decision"
	"skein/manager/store/memberstate"
	"skein/manager/volumes"
	"skein/manager/volumes/disks"
	"skein/runtime/backoff"
	"skein/runtime/instant"
	"skein/scheduler"
)

const (
	// maxItems bounds the tasks of one transaction.
	maxItems = 500
	// explainEvery bounds how often a task's reason is written again while it keeps changing.
	explainEvery = 5 * time.Second
	// failureWindow is how long a failure of a service's task makes its node less wanted for the service.
	failureWindow = 5 * time.Minute
	// maxFailures bounds the failures remembered per service and node.
	maxFailures = 16
	// A placement that was refused when it was applied, for want of an address say, is tried again after a pause that doubles between these:
	// each try is an entry in the log.
	refusedPause    = 250 * time.Millisecond
	maxRefusedPause = 16 * time.Second
)

// refusal is when a task may be decided on again.
type refusal struct {
	times int
	until time.Time
}

// Placement is the controller's value for one leadership term.
type Placement struct {
	sched    *scheduler.Scheduler
	held     map[string]holding             // by task
	pending  map[string]map[string]struct{} // service → tasks
	decided  []string                       // by the last Step; whether they were placed is seen in the next
	refused  map[string]refusal             // by task
	reqs     map[revision]*requirements
	failures map[string]map[string][]failure // by service and node

	successors map[string]slotID // placed tasks because of which an older one of their slot does not count for the spread
	moves      moves

	firstReplicaDue map[string]time.Time // by service: when the other replicas stop waiting for it

	expected map[string]*swarm.ServiceSpec // only in a forecast: see Expect
	room     func() Room                   // nil without measurements
	arrivals arrivals                      // only with fixed measurements: see Assume

	changed  bool // all pending tasks must be looked at
	forData  bool // one of them has data, so it matters to them what becomes of volumes and of other services
	forDisks bool // one of them has a cluster volume
	forPeers bool // one of them is kept off the nodes of other members of its set
	waits    waits
	joins    joins

	least      int  // the lowest priority of any service, when known
	mixed      bool // not all have it
	leastKnown bool
}

type revision struct {
	service string
	number  uint64
}

type requirements struct {
	*scheduler.Requirements
	need   string // equal for revisions whose tasks find room in the same situations
	err    error
	hasRun bool // a task of the revision was seen running

	prefersLastNode bool // if it has one replica
}

// New returns a controller that knows nothing yet.
func New() *Placement { return &Placement{} }

// Name implements loop.Controller.
func (p *Placement) Name() string { return "placement" }

// Kinds implements loop.Controller.
func (p *Placement) Kinds() []store.Kind {
	return []store.Kind{store.KindCluster, store.KindNode, store.KindService, store.KindTask, store.KindDocument}
}

// Step implements loop.Controller.
func (p *Placement) Step(view store.ReadTx, dirty loop.Keys, now time.Time) (loop.Changes, time.Time) {
	if dirty.All {
		p.reset(view)
	} else {
		p.update(view, dirty.Keys)
	}
	p.recallPlan(view)
	again := p.noteRefused(view, now)
	changes, wake := p.levelJoins(view, dirty, now)
	again = instant.FirstDue(again, wake)
	if len(p.pending) == 0 {
		clear(p.waits.freed)
		clear(p.waits.open)
		return changes, again
	}
	look, wake := p.whoFits(view, now)
	if !look {
		return changes, instant.FirstDue(again, wake)
	}
	again = instant.FirstDue(again, wake)
	placed, wake := p.schedule(view, now)
	return append(changes, placed...), instant.FirstDue(again, wake)
}

// noteRefused gives those of the last Step's decisions that were not carried out a pause. It returns the end of the next one, and forgets those
// that are over.
func (p *Placement) noteRefused(view store.ReadTx, now time.Time) time.Time {
	for _, id := range p.decided {
		t, exists := view.TaskRef(id)
		if !exists || t.State() >= api.TaskAssigned || t.Desired() > api.TaskRunning {
			delete(p.refused, id)
			continue
		}
		times := p.refused[id].times
		pause := backoff.Doubling{First: refusedPause, Max: maxRefusedPause}.At(times)
		p.refused[id] = refusal{times + 1, now.Add(pause)}
	}
	p.decided = nil
	var next time.Time
	for id, r := range p.refused {
		switch t := view.Task(id); {
		case t == nil || t.State >= api.TaskAssigned || t.Desired > api.TaskRunning:
			delete(p.refused, id)
		case !now.Before(r.until):
			p.changed = true
		case next.IsZero() || r.until.Before(next):
			next = r.until
		}
	}
	return next
}

func (p *Placement) reset(view store.ReadTx) {
	*p = Placement{
		sched: scheduler.New(), held: map[string]holding{}, pending: map[string]map[string]struct{}{},
		reqs: map[revision]*requirements{}, failures: map[string]map[string][]failure{}, refused: map[string]refusal{}, changed: true, waits: newWaits(),
		successors: map[string]slotID{}, moves: newMoves(), firstReplicaDue: map[string]time.Time{},
		expected: p.expected, room: p.room, arrivals: p.arrivals,
	}
	for _, n := range view.Nodes() {
		p.sched.SetNode(NodeOf(n))
	}
	view.EachTask(func(r store.TaskRef) bool { // one by one: all at once would be half a gigabyte
		t := r.Task()
		p.sync(view, t.ID, t)
		if failed(t) {
			p.failed(t)
		}
		return true
	})
}

func (p *Placement) update(view store.ReadTx, keys []store.Key) {
	var gone []string
	for _, k := range keys {
		if k.Kind != store.KindNode {
			continue
		}
		p.changed = true
		if n := view.Node(k.ID); n != nil {
			p.sched.SetNode(NodeOf(n))
		} else {
			gone = append(gone, k.ID)
		}
	}
	for _, k := range keys {
		switch k.Kind {
		case store.KindCluster:
			p.changed = p.changed || p.mixed // a freeze may have ended
		case store.KindService:
			p.waits.open[k.ID] = struct{}{}
			p.forget(view, k.ID)
			p.changed = p.changed || p.forData
		case store.KindDocument:
			if _, ok := decision.FreezeOf(k); ok || p.forData && (volumes.Concerns(k) || disks.Concerns(k)) {
				p.changed = true
			}
			if id, ok := adjusted.Resizes.Name(k); ok {
				p.resize(view, id)
			}
		case store.KindTask:
			p.sync(view, k.ID, view.Task(k.ID))
			// Tasks outlive their service, and the scheduler can forget it only with the last of them.
			if view.Service(k.ServiceID) == nil {
				p.forgetService(k.ServiceID)
			}
			p.changed = p.changed || p.forDisks               // a driver may have started, or a task have let go of a volume
			if p.forData && len(p.pending[k.ServiceID]) > 0 { // a slot may have taken a copy, or left one
				p.waits.open[k.ServiceID] = struct{}{}
			}
		}
	}
	p.changed = p.changed || p.forPeers && slices.ContainsFunc(keys, func(k store.Key) bool { return concernsMembers(view, k) })
	for _, id := range p.decided {
		p.sync(view, id, view.Task(id))
	}
	for _, id := range gone {
		p.sched.RemoveNode(id)
	}
}

// forget drops what is cached of revisions that are gone.
func (p *Placement) forget(view store.ReadTx, id string) {
	p.leastKnown, p.changed = false, p.changed || p.mixed
	svc := view.Service(id)
	for r := range p.reqs {
		if r.service == id && (svc == nil || svc.Revs[r.number] == nil) {
			delete(p.reqs, r)
		}
	}
	if svc == nil {
		p.forgetService(id)
	}
}

func (p *Placement) forgetService(id string) {
	delete(p.failures, id)
	delete(p.firstReplicaDue, id)
	p.sched.RemoveService(id)
}

// sync makes the mirror agree with one task, and with those that it replaces.
func (p *Placement) sync(view store.ReadTx, id string, t *store.Task) {
	p.mirror(view, id, t)
	slot, replaces := p.successors[id]
	if !replaces {
		return
	}
	delete(p.successors, id) // mirror notes it again if it still holds
	for _, other := range view.TasksBySlot(slot.service, slot.number, "") {
		if _, holds := p.held[other.ID]; holds && other.ID != id {
			p.mirror(view, other.ID, other)
		}
	}
}

func (p *Placement) mirror(view store.ReadTx, id string, t *store.Task) {
	old, had := p.held[id]
	var now holding
	if t != nil && t.Live() {
		need := p.requirements(view, t)
		need.hasRun = need.hasRun || t.State == api.TaskRunning
		now.Holding = scheduler.Holding{Service: t.ServiceID, Node: t.NodeID, Meant: t.Desired <= api.TaskRunning, Req: cmp.Or(old.Req, need.Requirements)}
		if next := placedSuccessor(view, t); next != nil {
			now = now.replacedBy(next, next.NodeID)
			p.successors[next.ID] = slotID{t.ServiceID, t.Slot}
		}
	}
	if now != old {
		p.setHolding(id, now)
		if had {
			p.waits.freed[old.Node] = struct{}{}
			if t != nil && failed(t) {
				p.failed(t)
			}
		}
	}
	p.setPending(old.Service, id, t)
	p.moves.note(view, id, t)
}

func (p *Placement) setPending(service, id string, t *store.Task) {
	if t != nil && t.State < api.TaskAssigned && t.Desired <= api.TaskRunning {
		tasks := p.pending[t.ServiceID]
		if tasks == nil {
			tasks = map[string]struct{}{}
			p.pending[t.ServiceID] = tasks
		}
		if _, known := tasks[id]; !known {
			tasks[id] = struct{}{}
			p.waits.open[t.ServiceID] = struct{}{}
		}
		return
	}
	if t != nil {
		service = t.ServiceID
	}
	if tasks := p.pending[service]; tasks != nil {
		delete(tasks, id)
		if len(tasks) == 0 {
			delete(p.pending, service)
			delete(p.waits.groups, service)
		}
	}
}

// requirements are cached per revision. A revision that is gone (its service was deleted) asks for nothing that could be known.
func (p *Placement) requirements(view store.ReadTx, t *store.Task) *requirements {
	key := revision{t.ServiceID, t.Revision}
	if r := p.reqs[key]; r != nil {
		return r
	}
	r := &requirements{Requirements: &scheduler.Requirements{}}
	svc := view.Service(t.ServiceID)
	if svc == nil || svc.Revs[t.Revision] == nil {
		return r
	}
	if req, err := requirementsToStart(svc.Revs[t.Revision]); err != nil {
		r.err = err
	} else {
		req.Reserve, r.err = reserved(view, svc, svc.Revs[t.Revision])
		encrypting(view, svc.Revs[t.Revision], req)
		r.Requirements = req
	}
	if r.need = r.NeedKey(); r.MaxPerNode > 0 {
		r.need += t.ServiceID
	}
	r.prefersLastNode = prefersLastNode(svc.Revs[t.Revision])
	p.reqs[key] = r
	return r
}

func failed(t *store.Task) bool {
	return t.NodeID != "" && (t.State == api.TaskFailed || t.State == api.TaskRejected)
}

func (p *Placement) failed(t *store.Task) {
	nodes := p.failures[t.ServiceID]
	if nodes == nil {
		nodes = map[string][]failure{}
		p.failures[t.ServiceID] = nodes
	}
	failures := append(nodes[t.NodeID], failure{at: t.Updated, revision: t.Revision})
	nodes[t.NodeID] = failures[max(0, len(failures)-maxFailures):]
}

// group is the pending tasks of one revision, or one task that belongs to a node.
type group struct {
	scheduler.Group
	tasks    []*store.Task
	waiting  []*choice // taken out of tasks by place
	need     string
	home     string // volume that the node is the home of
	shares   volumeGroup
	bound    binding
	memberOf string // the set that keeps it off the avoided nodes
	avoided  []string
	lastNode string // to which preferLastNode has narrowed it
	priority int
	moving   int // how many of tasks succeed a task that a rebalance has marked, and that still serves
	err      error
}

func (p *Placement) schedule(view store.ReadTx, now time.Time) (loop.Changes, time.Time) {
	w := writer{now: now}
	catalog := volumes.Open(view, Fits)
	groups := p.groups(view, catalog, now)
	p.waits.begin(p.changed)
	blocked := map[string]explanation{} // need → why nothing of it found room
	room := preemption{now: now, frozen: map[string]bool{}, p: p, view: view, w: &w}
	homes := groupHomes{view: view, catalog: catalog}
	apart := p.newSeparation(view, groups, now)
	for _, g := range groups {
		homes.pin(g)
		held := p.holdBack(view, catalog, g, now)
		if g.Count == 0 {
			p.awaitFirstReplica(&w, g.Service)
			continue
		}
		apart.narrow(g)
		if w.moveHomes(view, g) {
			continue
		}
		var nodes []string
		refused, full := blocked[g.need]
		if !full && g.err == nil {
			p.rankFailures(view, g.tasks[0], now)
			if nodes = p.placeTogether(&homes, g); len(nodes) < g.Count {
				refused = p.namePlatforms(view, g, g.explain(p.sched.Refusals(&g.Group)))
				// A later group may still fit: into room that waiting tasks gave back, or into its own slots' places within the limit.
				if len(g.waiting) == 0 && g.Req.MaxPerNode == 0 {
					blocked[g.need] = refused
				}
			}
		}
		if len(held) > 0 && len(nodes) > 0 {
			p.awaitFirstReplica(&w, g.Service)
		} else { // Where the first replica does not fit, the others do not either.
			g.tasks = append(g.tasks, held...)
			g.Count += len(held)
		}
		apart.note(g, nodes)
		apart.countArrivals(g, nodes)
		why := g.why(view, refused)
		if len(nodes) < g.Count && g.err == nil {
			why = suggestStopFirst(view, g.tasks[len(nodes)], why)
		}
		if missing := g.missing(len(nodes)); missing > 0 && g.err == nil && room.makeRoom(g, missing) {
			why.text += "; tasks of a lower priority end to make room"
		}
		if len(nodes) < g.Count || len(g.waiting) > 0 {
			p.waits.add(g)
		}
		p.explainWaiting(&w, g)
		for k, t := range g.tasks {
			if k < len(nodes) {
				p.held[t.ID] = holding{Holding: g.on(nodes[k])}
				p.decided = append(p.decided, t.ID)
				w.add(t, nodes[k], explanation{})
			} else {
				w.refuse(t, why)
			}
		}
	}
	room.done()
	w.flush()
	p.changed = !w.wake.IsZero() // reasons held back for now
	return w.changes, w.wake
}

// failure is the end of a task, held against its node.
type failure struct {
	at       int64
	revision uint64
}

func (f failure) isRecent(now time.Time) bool { return now.UnixNano()-f.at <= int64(failureWindow) }

// rankFailures tells the scheduler how often the container of a task has lately failed on each node. The crashes of another version say
// nothing about the node, and would crowd a rollback or a fix onto the other nodes.
func (p *Placement) rankFailures(view store.ReadTx, t *store.Task, now time.Time) {
	svc := view.Service(t.ServiceID)
	nodes := p.failures[t.ServiceID]
	for node, failures := range nodes {
		failures = slices.DeleteFunc(failures, func(f failure) bool { return !f.isRecent(now) })
		p.sched.SetFailures(t.ServiceID, node, countFailures(svc, t, failures, now))
		nodes[node] = failures
		if len(failures) == 0 {
			delete(nodes, node)
		}
	}
}

// countFailures counts those of some failures that a task's own container has had lately.
func countFailures(svc *store.Service, t *store.Task, failures []failure, now time.Time) (count int) {
	for _, f := range failures {
		isOwn := f.revision == t.Revision || sameContainer(svc, f.revision, t.Revision)
		if isOwn && f.isRecent(now) {
			count++
		}
	}
	return count
}

// sameContainer reports whether two revisions are known to run the same container, as they do before and after scaling.
func sameContainer(svc *store.Service, a, b uint64) bool {
	if svc == nil || svc.Revs[a] == nil || svc.Revs[b] == nil {
		return false
	}
	return reflect.DeepEqual(svc.Revs[a].TaskTemplate.ContainerSpec, svc.Revs[b].TaskTemplate.ContainerSpec)
}

// groups are in the order of their priority, then of their oldest task, so that nothing waits for ever behind what comes new.
func (p *Placement) groups(view store.ReadTx, catalog *volumes.Catalog, now time.Time) []*group {
	type key struct {
		revision
		binding
		member string // the task, since each member of a set has other nodes to avoid
	}
	p.forData, p.forDisks = p.forData && !p.changed, p.forDisks && !p.changed
	byKey := map[key]*group{}
	var out []*group
	for service, ids := range p.pending {
		if _, open := p.waits.open[service]; !open && !p.changed {
			continue
		}
		isMember := memberstate.IsMember(view.Service(service))
		for _, t := range p.due(view, ids, now) {
			var b binding
			if err := store.Try(func() { b = bindingOf(view, catalog, t) }); err != nil {
				b.wait = err.Error()
			}

			dependsOnData := b.wait != "" || b.volume != "" || b.shares.Exists() || b.csi
			p.forData = p.forData || dependsOnData
			p.forDisks = p.forDisks || b.csi
			k := key{revision: revision{t.ServiceID, t.Revision}, binding: b}
			if isMember {
				k.member = t.ID
			}
			g := byKey[k]
			if g == nil {
				g = p.newGroup(view, t, b)
				byKey[k] = g
				out = append(out, g)
			}
			g.tasks = append(g.tasks, t)
			g.Count++
			if p.succeedsMarkedTask(view, t) {
				g.moving++
			}
		}
	}
	slices.SortFunc(out, func(a, b *group) int {
		x, y := a.tasks[0], b.tasks[0]
		return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.moveRank(), b.moveRank()), cmp.Compare(claimRank(x), claimRank(y)),
			cmp.Compare(x.Created, y.Created), cmp.Compare(x.ServiceID, y.ServiceID), cmp.Compare(x.Revision, y.Revision), cmp.Compare(x.NodeID, y.NodeID), cmp.Compare(x.Slot, y.Slot))
	})
	return out
}

// newGroup returns an empty group for tasks like t.
func (p *Placement) newGroup(view store.ReadTx, t *store.Task, b binding) *group {
	r := p.requirements(view, t)
	g := &group{err: r.err, need: r.need + "\x00" + b.node + b.avoids + b.diskLimit, bound: b, home: b.volume, shares: b.shares, Group: scheduler.Group{Service: t.ServiceID, Node: b.node, Req: b.narrow(r.Requirements)}}
	if b.wait != "" {
		g.err = cmp.Or(g.err, b.reason.Mark(errors.New(b.wait)))
	}
	g.Strategy, g.priority = wishes(view, view.Service(t.ServiceID))
	return g
}

// due returns those of a service's pending tasks that are to be decided on, by their claim and their slot.
func (p *Placement) due(view store.ReadTx, ids map[string]struct{}, now time.Time) (tasks []*store.Task) {
	for id := range ids {
		t := view.Task(id)
		if t == nil || t.State >= api.TaskAssigned || t.Desired > api.TaskRunning {
			continue // its key is on the way
		}
		if !now.Before(p.refused[id].until) {
			tasks = append(tasks, t)
		}
	}
	slices.SortFunc(tasks, func(a, b *store.Task) int {
		return cmp.Or(cmp.Compare(claimRank(a), claimRank(b)), cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.Generation, b.Generation))
	})
	return tasks
}

// writer gathers placements into bounded transactions.
type writer struct {
	now     time.Time
	changes loop.Changes
	txn     *api.TaskPlacement
	service string
	wake    time.Time
}

func (w *writer) add(t *store.Task, node string, why explanation) {
	if w.txn != nil && (len(w.txn.TaskIds) >= maxItems || w.service != t.ServiceID) {
		w.flush()
	}
	if w.txn == nil {
		w.txn, w.service = &api.TaskPlacement{}, t.ServiceID
	}
	w.txn.TaskIds = append(w.txn.TaskIds, t.ID)
	w.txn.NodeIds = append(w.txn.NodeIds, node)
	w.txn.Refused = append(w.txn.Refused, why.text)
	w.txn.Codes = append(w.txn.Codes, why.code)
}

// refuse tells a task why it waits, unless it knows, or was told something else a moment ago.
func (w *writer) refuse(t *store.Task, why explanation) {
	if t.Status.GetErr() == why.text {
		return
	}
	if at := time.Unix(0, t.Updated).Add(explainEvery); t.Status != nil && w.now.Before(at) {
		w.wake = instant.FirstDue(w.wake, at)
		return
	}
	w.add(t, "", why)
}

func (w *writer) flush() {
	if w.txn == nil {
		return
	}
	txn := &api.Txn{Changes: []*api.Change{{Kind: &api.Change_PlaceTasks{PlaceTasks: w.txn}}}}
	w.changes = append(w.changes, loop.Change{Txn: txn, Key: store.Key{Kind: store.KindService, ID: w.service}})
	w.txn = nil
}
