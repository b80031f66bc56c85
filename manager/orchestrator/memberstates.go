package orchestrator

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/api/specdefault"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/memberstate"
	"skein/manager/store/updatestate"
	"skein/runtime/reason"
)

// This file reads from tasks and nodes in which state the members of a set are.

// expectedBack is how long a member that was stopped for an update still counts as restarting when its successor has failed or has no node.
// A forced deploy so has time to roll a bad version back before that reaches the next member.
const expectedBack = 30 * time.Second

// MemberSets returns all sets, sorted by stack and name.
func MemberSets(view store.ReadTx, now time.Time) []memberset.Set {
	reader := memberReader{view: view, now: now.UnixNano()}
	sets := []memberset.Set{}
	for key, services := range memberstate.Services(view) {
		sets = append(sets, reader.set(key, services))
	}
	slices.SortFunc(sets, func(a, b memberset.Set) int {
		return cmp.Or(cmp.Compare(a.Stack, b.Stack), cmp.Compare(a.Name, b.Name))
	})
	return sets
}

// MemberSetOf returns the set of a service, which has no members if there is none. If time alone can change it, lookAgain says when.
func MemberSetOf(view store.ReadTx, svc *store.Service, now time.Time) (_ memberset.Set, lookAgain int64) {
	key := memberstate.SetOf(svc)
	if key.Name == "" {
		return memberset.Set{}, 0
	}
	reader := memberReader{view: view, now: now.UnixNano()}
	set := reader.set(key, memberstate.Services(view)[key])
	return set, reader.wake
}

type memberReader struct {
	view    store.ReadTx
	now     int64
	stopped map[string]bool // tasks that were told to stop since the view was taken
	wake    int64           // when time alone changes one of the states that were read
}

func (r *memberReader) set(key memberstate.Key, services []*store.Service) memberset.Set {
	set := memberset.Set{Stack: key.Stack, Name: key.Name, Members: []memberset.Member{}}
	for _, svc := range services {
		slots := memberstate.Slots(r.view, svc.Id)
		for _, tasks := range slots {
			set.Members = append(set.Members, r.member(svc, tasks))
		}
		if len(slots) < adjusted.Replicas(r.view, svc) { // one entry stands for the slots that are about to be created
			set.Members = append(set.Members, memberset.Member{Name: svc.Name, ServiceID: svc.Id, State: memberset.Restarting})
		}
	}
	return set
}

func (r *memberReader) member(svc *store.Service, tasks []*store.Task) memberset.Member {
	node := r.view.Node(memberstate.NodeOf(tasks))
	newest := tasks[len(tasks)-1]
	state := r.state(svc, tasks)
	drained := node.GetAvailability() == string(swarm.NodeAvailabilityDrain)
	return memberset.Member{
		Name:      fmt.Sprint(svc.Name, ".", newest.Slot),
		ServiceID: svc.Id,
		Slot:      newest.Slot,
		State:     state,
		NodeID:    node.GetId(),
		Node:      node.GetHostname(),
		Due:       state.Serves() && (drained || newest.Desired == api.TaskReady),
		Forced:    drained && node.Labels[memberset.LabelForceDrain] == "on" || updatestate.Read(r.view, svc.Id).Forced,
	}
}

func (r *memberReader) state(svc *store.Service, tasks []*store.Task) memberset.State {
	monitor := int64(configOf(svc).Monitor)
	for _, t := range tasks {
		if !runsWell(t) || r.stopped[t.ID] || r.isOutOfReach(svc, t) {
			continue
		}
		if r.hasSettled(svc, t, monitor) {
			return memberset.Healthy
		}
		return memberset.Settling
	}
	if r.restarts(svc, tasks, monitor) {
		return memberset.Restarting
	}
	return memberset.Missing
}

// isOutOfReach reports whether the other members cannot talk to a task, whatever its own health check says.
func (r *memberReader) isOutOfReach(svc *store.Service, t *store.Task) bool {
	return OnDownNode(r.view, t) || NodeCutOff(r.view.Node(t.NodeID)) && needsTunnel(svc, t)
}

// runsWell reports whether a task is meant to run, and ran and was not unhealthy when its node was last heard.
func runsWell(t *store.Task) bool {
	if t.State != api.TaskRunning || t.Desired != api.TaskRunning {
		return false
	}
	why := t.Status.Why()
	return why.Code != reason.Leaving && why.Check != reason.CheckUnhealthy
}

// hasSettled reports whether the other members can count on a task that runs.
func (r *memberReader) hasSettled(svc *store.Service, t *store.Task, monitor int64) bool {
	why := t.Status.Why()
	heard := r.view.Node(t.NodeID).GetStatus().GetState() == string(swarm.NodeStateReady)
	if !heard || why.Check != reason.CheckPassing || why.Code == reason.Paused {
		return false
	}
	if isUpdating(svc) && ofThisUpdate(svc, t) {
		passed, lookAgain := PassedMonitor(r.view, t, monitor, r.now)
		return !r.isAhead(lookAgain) && passed
	}
	// A member in a crash loop runs for moments, and those must not let another one go.
	return !r.isAhead(t.Started + min(monitor, int64(specdefault.Monitor)))
}

// restarts reports whether a slot that does not serve was taken down on purpose, and is expected back.
func (r *memberReader) restarts(svc *store.Service, tasks []*store.Task, monitor int64) bool {
	var lastChange int64
	for _, t := range tasks {
		lastChange = max(lastChange, t.Updated)
		if r.isOutOfReach(svc, t) {
			continue
		}
		stops := t.State == api.TaskRunning && (t.Desired > api.TaskRunning || r.stopped[t.ID])
		coming := t.State < api.TaskRunning && t.Desired <= api.TaskRunning
		updated := t.Restarts.GetPredecessor() == api.Predecessor_SERVING
		moved := t.Restarts.GetMoved() != 0 && t.Restarts.GetCrashes() == 0
		switch {
		case stops, coming && t.Live() && (updated || moved):
			return true
		case updated && (coming || FailedWithin(t, monitor)) && r.isAhead(lastChange+int64(expectedBack)):
			return true
		}
	}
	return false
}

// isAhead reports whether an instant is still to come, and if so asks for another look then.
func (r *memberReader) isAhead(at int64) bool {
	if at <= r.now {
		return false
	}
	if r.wake == 0 || at < r.wake {
		r.wake = at
	}
	return true
}
