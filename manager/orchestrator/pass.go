package orchestrator

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/orchestrator/policy"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/runtime/reason"
	"skein/scheduler"
)

// pass is one look at a service: at all its slots, or at some.
type pass struct {
	*serviceView
	o        *Orchestrator
	sum      *summary
	whole    bool
	slots    []*slot // looked at, sorted up to loaded
	loaded   int
	paused   bool // a rolling update stands still
	monitor  int64
	out      writer
	wake     int64        // for the service as such
	phase    policy.Phase // as rollout has found it
	delaying int          // see policy.Slots
	misfit   *bool        // nil until it is needed
	triaged  *Triage      // the same
}

// slot is the place of one replica, or of a global service's task on one node.
type slot struct {
	place
	state   slotState
	tasks   []*store.Task // every generation that still exists, oldest first
	wanted  []*store.Task // shall run or wait to run, and can
	leave   []*store.Task // run on a node that they shall leave once another runs elsewhere
	lost    []*store.Task // should run but ended, or their node is down, drained or unfit
	ending  map[*store.Task]bool
	pulling bool // what leaves goes on until the next task of the slot has its node and its image
	done    bool // of a job: completed in its current execution
	wake    int64

	unreachable *store.Task // ran on a node that is down, and may go on if that comes back
	awaitsNode  bool        // of a global service: its node is down or silent
	blocked     bool        // it waits for something in other slots, so every pass looks at it
}

func (o *Orchestrator) newPass(view store.ReadTx, svc *store.Service, sum *summary, now time.Time) *pass {
	p := &pass{serviceView: o.viewOf(view, svc, now), o: o, sum: sum}
	p.out.expect = &api.Expect{Kind: "service", Id: svc.Id, Version: svc.Meta.Version}
	return p
}

// loadAll groups all the service's tasks by slot.
func (p *pass) loadAll() {
	p.whole = true
	p.sum.lacksPlatform = p.o.lacksPlatform(p.view, p.svc)
	tasks := p.view.TasksByService(p.svc.Id)
	for i := 0; i < len(tasks); {
		at := p.placeOf(tasks[i])
		j := i + 1
		for j < len(tasks) && tasks[j].Slot == at.slot && (at.slot != 0 || tasks[j].NodeID == at.node) {
			j++
		}
		p.slots = append(p.slots, p.classify(at, tasks[i:j:j]))
		i = j
	}
	p.loaded = len(p.slots)
	p.sum.top = 0
	if n := len(p.slots); n > 0 {
		p.sum.top = p.slots[n-1].slot
	}
	p.note()
}

// loadSlots looks at some slots. It reports false when what it finds asks for a look at all of them.
func (p *pass) loadSlots(at []place) bool {
	for _, a := range at {
		p.slots = append(p.slots, p.classify(a, p.view.TasksBySlot(a.service, a.slot, a.node)))
		p.sum.top = max(p.sum.top, a.slot)
	}
	p.loaded = len(p.slots)
	p.note()
	if p.svc.Job() {
		return true
	}
	if !isUpdating(p.svc) && !p.standsStill() && slices.ContainsFunc(p.slots, isOutdated) {
		return false // an update begins
	}
	if slices.ContainsFunc(p.slots, p.returnsToMisfit) {
		return false // the same
	}
	return p.svc.Spec.Mode.Global != nil || p.sum.filled.count <= p.replicas()
}

// note keeps the set of slots up that need no task.
func (p *pass) note() {
	job := p.svc.Spec.Mode.ReplicatedJob != nil
	for _, s := range p.slots {
		if s.slot != 0 {
			p.sum.filled.set(s.slot, (job && !p.vacant(s)) || (!job && s.newest() != nil))
		}
	}
}

func (v *serviceView) placeOf(t *store.Task) place {
	if t.Slot == 0 {
		return place{service: v.svc.Id, node: t.NodeID}
	}
	return place{service: v.svc.Id, slot: t.Slot}
}

// at is a slot, looked at by this pass already or not.
func (p *pass) at(a place) *slot {
	i, found := slices.BinarySearchFunc(p.slots[:p.loaded], a, func(s *slot, a place) int { return s.place.compare(a) })
	switch {
	case found:
		return p.slots[i]
	case p.whole || a.slot > p.sum.top:
		return &slot{place: a}
	}
	return p.classify(a, p.view.TasksBySlot(a.service, a.slot, a.node))
}

func (p *pass) classify(at place, tasks []*store.Task) *slot {
	s := &slot{place: at, tasks: tasks}
	for i, t := range tasks {
		one := tasks[i : i+1 : i+1]
		switch {
		case t.Desired > api.TaskRunning:
		case t.Revision != p.svc.Revision && p.svc.Job(): // of an earlier execution
		case p.completed(t):
			s.done = true
		case p.isLost(s, t):
			s.lost = join(s.lost, one)
		case p.shallLeave(t) || p.leavesUnhealthy(s, t):
			s.leave = join(s.leave, one)
		default:
			s.wanted = join(s.wanted, one)
		}
	}
	p.findUnreachable(s)
	p.pulls(s)
	p.renewState(s)
	return s
}

func join(a, b []*store.Task) []*store.Task {
	if a == nil {
		return b
	}
	return append(a, b...)
}

// completed reports whether the task is one that the current execution of a job need not run again.
func (v *serviceView) completed(t *store.Task) bool {
	return t.State == api.TaskComplete && t.Revision == v.svc.Revision && v.svc.Job()
}

func (p *pass) isLost(s *slot, t *store.Task) bool {
	if t.State.Terminal() {
		return true
	}
	if t.NodeID == "" {
		return false
	}
	n := p.node(p.view, t.NodeID)
	if n == nil {
		return true
	}
	switch n.node.State {
	case scheduler.Down:
		if until := p.lostAt(t, n); until > p.now {
			s.wakeAt(until)
			return false
		}
		return true
	case scheduler.Drained:
		return !p.movesGently(t, n)
	}
	return !p.fits(t, n) || p.retriesBeyondTunnel(s, t) || p.stuckOnUnfitNode(t, n)
}

// fits reports whether a task may stay on its node: labels, roles and resources of nodes change under running tasks. What a later
// revision, of otherwise the same tasks, asks for instead of its own constraints is enough.
func (p *pass) fits(t *store.Task, n *knownNode) bool {
	if slices.Contains(p.o.unfit[t.NodeID], t.ID) {
		return false
	}
	if t.State < api.TaskAssigned && p.sum.lacksPlatform {
		return true // It waits for its node, and says why.
	}
	return p.matches(t.Revision, &n.node) || (p.matcher().HasSameTasks(t.Revision) && p.matches(p.svc.Revision, &n.node))
}

// matches reports whether the node satisfies constraints and platforms of a revision.
func (v *serviceView) matches(revision uint64, n *scheduler.Node) bool {
	spec := v.svc.Revs[revision]
	if spec == nil {
		return true
	}
	req := v.facts(spec).req
	return req == nil || req.MatchesAll(n)
}

// newest is the newest task of the slot that is part of the service, nil when there is none.
func (s *slot) newest() *store.Task {
	for i := len(s.tasks) - 1; i >= 0; i-- {
		if s.tasks[i].Desired < api.TaskRemove {
			return s.tasks[i]
		}
	}
	return nil
}

func (s *slot) wakeAt(at int64) {
	if s.wake == 0 || at < s.wake {
		s.wake = at
	}
}

// isStopping reports whether a task was told to end, by this pass or before, and is not known to have.
func (s *slot) isStopping(t *store.Task) bool {
	return t.Live() && (t.Desired > api.TaskRunning || s.ending[t])
}

// leaving reports whether a task of the slot was told to end and still runs, or may: its successor must not run beside it. What a dead
// node does is not waited for.
func (p *pass) leaving(s *slot) bool {
	return slices.ContainsFunc(s.tasks, func(t *store.Task) bool { return s.isStopping(t) && p.reachable(t) })
}

// ownEnd reports whether the task ended by itself: not because it was told to, and not with its node. A person who kills a container
// gets the restart policy's delay and attempts, as with Docker. A job that a reboot ends has used up an attempt too: it may have done its work.
func ownEnd(svc *store.Service, t *store.Task) bool {
	ended := t.State == api.TaskComplete || t.State == api.TaskFailed || t.State == api.TaskRejected
	return ended && (EndCause(t) != reason.ByNode || svc.Job())
}

// run does all that is to be done about the slots that were loaded.
func (p *pass) run() {
	switch mode := p.svc.Spec.Mode; {
	case stopstate.IsHeld(p.view, p.svc):
		p.endAll()
		return
	case p.svc.Job():
		p.runJob()
		return
	case mode.Global != nil:
		p.admitNodes()
	case p.whole:
		if p.scaleDown(); runCanary(p) {
			return
		}
	}
	p.withdrawSuccessors()
	if p.rollout() {
		return
	}
	p.withdrawMisfits()
	p.replaceLost()
	p.moveSlots()
	p.fill()
	p.endSurplus()
	p.promote()
}

// remember notes when the service and its slots want to be looked at again.
func (p *pass) remember() {
	for _, s := range p.slots {
		p.o.agenda.SetNano(s.place, s.wake)
		if s.blocked {
			p.sum.blocked = append(p.sum.blocked, s.place)
		}
	}
	p.o.agenda.SetNano(place{service: p.svc.Id}, p.wake)
}

// create makes the slot's next task. It waits at READY, with its image and network prepared, for startAfter, for
// the end of those that leave, and of those it must not run beside.
func (p *pass) create(s *slot, startAfter int64, inherited *api.Restarts) {
	p.createOf(p.nextRevision(s), s, startAfter, inherited)
}

// createOf is create for a caller that has chosen the revision.
func (p *pass) createOf(revision uint64, s *slot, startAfter int64, inherited *api.Restarts) {
	item := &api.TaskCreate_Item{Slot: s.slot, NodeId: s.node, Desired: uint32(api.TaskRunning), StartAfter: startAfter, Restarts: inherited,
		Generation: max(1, uint32(p.view.Version()))}
	if n := len(s.tasks); n > 0 {
		item.Generation = max(item.Generation, s.tasks[n-1].Generation+1)
	}
	waitsForOthers := s.unreachable != nil || p.waitsForStop(s, s.node) || p.mustWait(s) || len(p.rivals(s, item.Generation)) > 0
	if startAfter > p.now || waitsForOthers {
		item.Desired = uint32(api.TaskReady)
	}
	if predecessor := p.predecessorOf(s); predecessor != api.Predecessor_NOT_RUNNING {
		item.Restarts = &api.Restarts{Predecessor: predecessor}
		proto.Merge(item.Restarts, inherited)
	}
	spec := p.svc.Revs[revision]
	if req := p.facts(spec).req; s.node != "" && req != nil {
		n := p.node(p.view, s.node)
		p.out.later = p.out.later || placement.Reserved(p.view, p.svc, spec) != (scheduler.Resources{}) || len(req.Generic) > 0
		if p.sum.lacksPlatform || n != nil && placement.LacksMemoryController(&n.node) {
			p.out.later = true // Only the placement controller knows which tasks such a node can start.
		}
	}
	p.out.createTask(revision, item)
	p.o.room--
	if s.slot != 0 {
		p.sum.filled.set(s.slot, true)
		p.sum.top = max(p.sum.top, s.slot)
	}
}

// full reports whether this step has created as many tasks as it may; the next goes on with this service.
func (p *pass) full() bool {
	if p.o.room > 0 {
		return false
	}
	p.o.again[p.svc.Id] = p.svc.Spec.Mode.Global != nil || p.svc.Spec.Mode.GlobalJob != nil
	return true
}

func (p *pass) shutdown(s *slot, tasks ...*store.Task) {
	for _, t := range tasks {
		if s.ending == nil {
			s.ending = map[*store.Task]bool{}
		}
		s.ending[t] = true
		if p.isMember {
			p.o.members.noteStop(t)
		}
		p.out.shutdown = append(p.out.shutdown, t.ID)
	}
	if sh := p.sum.shares[s.place]; sh.serving { // later slots of this pass must not count on these tasks
		p.noteServing(s, &sh)
		p.sum.set(s.place, sh)
	}
}

// remove ends the slot: all its tasks go, history too.
func (p *pass) remove(s *slot) {
	s.state = slotSkipped
	for _, t := range s.tasks {
		if t.Desired < api.TaskRemove {
			p.out.remove = append(p.out.remove, t.ID)
		}
	}
	if s.slot != 0 {
		p.sum.filled.set(s.slot, false)
	}
	p.sum.set(s.place, share{})
	p.out.cut()
}

// promote lets tasks that waited at READY run.
func (p *pass) promote() {
	for _, s := range p.slots {
		if s.state == slotSkipped {
			continue
		}

		// The old task of a slot may have yet to start: see misfit.go.
		waiting, mustWait := s.wanted, p.mustWait(s)
		if s.pulling && mustWait && slices.ContainsFunc(s.wanted, noRoom) {
			waiting, mustWait = s.leave, false
		}

		for _, t := range waiting {
			switch {
			case t.Desired >= api.TaskRunning || s.ending[t]:
			case t.StartAfter > p.now:
				s.wakeAt(t.StartAfter)
			case mustWait || p.waitsForStop(s, t.NodeID):
			case !p.mayOverlap(s, t):
			case s.unreachable == nil || p.takeOver(s, t):
				p.out.run = append(p.out.run, t.ID)
				p.out.cut()
			}
		}
	}
}

func (p *pass) wakeAt(at int64) {
	if p.wake == 0 || at < p.wake {
		p.wake = at
	}
}
