// This file reads from a service's tasks and update status whether a change of it has worked. It keeps nothing.

package deploy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/project"
	"skein/manager/orchestrator"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/runtime/reason"
	"skein/scheduler"
)

const (
	defaultMonitor = 5 * time.Second
	// maxCrashes in a row fail a slot that no rolling update watches. Many programs exit until their database answers.
	maxCrashes = orchestrator.CrashLoopLength
)

// updateStatus is how far a service is with its current spec.
type updateStatus struct {
	Wanted, Ready, Completed int      // slots; completed ones are ready too
	Assigned                 []string // ids of tasks that their nodes are to start
	// Placed slots have a task of the current spec on a node. In Passed ones it has outlived its monitor time, or completed.
	Placed, Passed int
	// NoNode slots have no task on any node that is up. The task of an Abandoned one was ended by its node or an operator, and the restart
	// policy starts no other. Excused is how many of both kinds are left out of the verdict: see excuse.
	NoNode, Abandoned, Excused int
	// Settled is Done, but for the slots of those two kinds.
	Settled bool
	// Unhealthy slots have a task that is kept in service although it fails its health check. OnlyUnhealthy says that they alone keep the
	// status from being Settled.
	Unhealthy     int
	OnlyUnhealthy bool
	// Done: the tasks have run for the monitor period, and no update is in progress.
	Done bool
	// Patient: it may rightly take any time, as a job that runs or a canary that waits to be promoted.
	Patient bool
	Detail  string    // what it waits for
	Wake    time.Time // when time alone changes the status; zero: never
	// Failure is why the current spec does not work.
	Failure *project.Cause
	// Returned is why the current spec is one that the service was rolled back to; nil if it is not, or was on request.
	Returned *project.Cause
}

// reading is one look at a service.
type reading struct {
	updateStatus
	tx          store.ReadTx
	svc         *store.Service
	since, now  time.Time
	upToDate    func(*store.Task) bool
	rerouted    bool
	abandoned   *store.Task   // of one of the Abandoned slots
	broken      []*store.Task // the newest task of each slot that has failed
	firstFailed *store.Task
}

// readStatus returns the status of a service. Crashes and rollbacks before since do not count.
func readStatus(tx store.ReadTx, svc *store.Service, since, now time.Time) updateStatus {
	if cronjob.Is(svc.Spec) {
		return updateStatus{Done: true}
	}
	r := &reading{tx: tx, svc: svc, since: since, now: now, upToDate: orchestrator.UpToDate(tx, svc), rerouted: rerouted(svc)}
	nodes := r.countWanted()
	for _, tasks := range slotsOf(tx, svc.Id) {
		if nodes == nil || nodes[tasks[0].NodeID] {
			r.readSlot(tasks)
		}
	}
	if updating := r.readUpdate(); updating || r.Failure != nil {
		// An update does not end while no slot has a node, but there is nothing left to watch.
		r.Settled = r.Failure == nil && r.NoNode == r.Wanted
		return r.updateStatus
	}
	var ratio float32
	if u := svc.Spec.UpdateConfig; u != nil {
		ratio = u.MaxFailureRatio
	}
	if float32(len(r.broken)) > ratio*float32(r.Wanted) {
		r.Failure = r.cause(cmp.Or(r.firstFailed, r.broken[0]))
		return r.updateStatus
	}
	lacking := r.NoNode + r.Abandoned
	r.Settled = r.Passed+len(r.broken)+lacking == r.Wanted && r.Ready <= r.Wanted
	r.OnlyUnhealthy = r.Unhealthy > 0 && r.Passed+len(r.broken)+lacking+r.Unhealthy == r.Wanted
	r.Done = r.Settled && lacking == 0
	if r.Done {
		r.Detail = ""
	}
	if r.Settled && r.Abandoned > 0 { // waiting would not bring it back
		r.Failure = r.cause(r.abandoned)
	}
	return r.updateStatus
}

// slotsOf returns the tasks that are part of a service, by slot (for a global service by node), the oldest first.
func slotsOf(tx store.ReadTx, serviceID string) (slots [][]*store.Task) {
	var last *store.Task
	for _, t := range tx.TasksByService(serviceID) {
		if t.Desired >= api.TaskRemove {
			continue
		}
		if last == nil || last.Slot != t.Slot || t.Slot == 0 && last.NodeID != t.NodeID {
			slots = append(slots, nil)
		}
		slots[len(slots)-1], last = append(slots[len(slots)-1], t), t
	}
	return slots
}

// countWanted returns the nodes that count for a global service, nil for another.
func (r *reading) countWanted() (nodes map[string]bool) {
	switch mode := r.svc.Spec.Mode; {
	case mode.ReplicatedJob != nil:
		r.Wanted = int(*cmp.Or(mode.ReplicatedJob.TotalCompletions, new(uint64(1))))
	case mode.Global == nil && mode.GlobalJob == nil:
		r.Wanted = adjusted.Replicas(r.tx, r.svc)
	default:
		nodes = map[string]bool{}
		req, err := placement.RequirementsOf(r.svc.Spec)
		down := 0
		for _, rec := range r.tx.Nodes() {
			switch n := placement.NodeOf(rec); {
			case err != nil || !req.MatchesAll(&n):
			case orchestrator.SuspendsGlobalTasks(rec.Conditions()):
				down++
			case n.State == scheduler.Ready:
				nodes[rec.Id] = true
			case n.State == scheduler.Down:
				down++
			}
		}
		r.Wanted = len(nodes)
		if r.Wanted == 0 && down > 0 && !r.svc.Job() { // it should run, so it does not succeed without a task
			r.Wanted = down
			r.NoNode = down
			r.Detail = "all nodes that may run it are down or unfit"
		}
	}
	return nodes
}

func (r *reading) readSlot(tasks []*store.Task) {
	newest := tasks[len(tasks)-1]
	if lacksNode(r.tx, tasks, orchestrator.OnDownNode) {
		r.NoNode++
		r.Detail = newest.Status.GetErr()
		if newest.Live() {
			r.Detail = "node " + r.tx.Node(newest.NodeID).GetHostname() + " is down"
		}
		return
	}
	makesRoom := slices.ContainsFunc(tasks, func(t *store.Task) bool { return t.Live() && t.Desired > api.TaskRunning })
	// While the slot awaits its update, what became of the same spec in an earlier revision says nothing.
	outdated := slices.ContainsFunc(tasks, func(t *store.Task) bool { return (t == newest || t.Desired <= api.TaskRunning) && !r.upToDate(t) })
	tasks = slices.DeleteFunc(tasks, func(t *store.Task) bool {
		return !r.upToDate(t) || outdated && t.Revision < orchestrator.UpdateRevision(r.svc) && t.Desired > api.TaskRunning
	})
	if len(tasks) == 0 {
		return
	}
	for _, t := range tasks {
		if r.failed(t) && r.recent(t.Updated) && (r.firstFailed == nil || t.Updated < r.firstFailed.Updated) {
			r.firstFailed = t
		}
	}
	t := tasks[len(tasks)-1]
	if i := slices.IndexFunc(tasks, r.runs); i >= 0 {
		t = tasks[i]
	}
	if t.State >= api.TaskAssigned {
		r.Placed++
	}
	switch {
	case t.State == api.TaskComplete && r.mayEnd():
		r.Completed++
		r.Ready++
		r.Passed++
	case r.runs(t) && r.svc.Job():
		r.Patient = true
	case r.runs(t) && orchestrator.Unhealthy(t.Status): // kept in service, but not ready
		r.Unhealthy++
		r.Detail = t.Status.Err
	case r.runs(t) && t.Status.Why().Code != reason.Leaving:
		r.monitor(t)
	case r.isAbandoned(t):
		r.Abandoned++
		r.abandoned = t
	case r.givenUp(t):
		r.broken = append(r.broken, t)
	case t.State < api.TaskAssigned && makesRoom: // it lacks a node only until the old task has stopped
	case t.State < api.TaskAssigned:
		r.Detail = cmp.Or(t.Status.GetErr(), r.Detail)
	case t.State < api.TaskRunning && t.Desired == api.TaskRunning:
		r.Assigned = append(r.Assigned, t.ID)
		if t.Status.Why().Code == reason.WaitsForVolume || unreachable(t) {
			r.Detail = t.Status.Err
		}
	}
}

// runs reports whether a task runs, is meant to, and is on a node that is up.
func (r *reading) runs(t *store.Task) bool {
	return t.State == api.TaskRunning && t.Desired == api.TaskRunning && !orchestrator.OnDownNode(r.tx, t)
}

// isAbandoned reports whether the newest task of a slot was ended by its node or an operator, and gets no successor. A job's task is
// never abandoned but given up, because its work is not done.
func (r *reading) isAbandoned(t *store.Task) bool {
	if r.svc.Job() || t.Desired <= api.TaskRunning || orchestrator.EndCause(t) == reason.ByApp {
		return false
	}
	if t.State.Terminal() && t.State != api.TaskShutdown {
		return true // a successor would have come with the desired state
	}
	policy := r.svc.Spec.TaskTemplate.RestartPolicy
	return t.Started != 0 && policy != nil && policy.Condition == swarm.RestartPolicyConditionNone
}

func (r *reading) recent(unixNano int64) bool { return !time.Unix(0, unixNano).Before(r.since) }

func (r *reading) monitor(t *store.Task) {
	period := defaultMonitor
	if u := r.svc.Spec.UpdateConfig; u != nil && u.Monitor > 0 && (u.Monitor < period || r.recent(t.Created)) {
		period = u.Monitor
	}
	passed, lookAgain := orchestrator.PassedMonitor(r.tx, t, int64(period), r.now.UnixNano())
	over := r.routesJudged(t)
	if due := time.Unix(0, lookAgain); due.After(over) {
		over = due
	}
	if unreachable(t) {
		r.Detail = t.Status.Err
	} else {
		r.Ready++
	}
	switch {
	case over.After(r.now):
		if over.After(r.Wake) {
			r.Wake = over
		}
	case !passed: // its node has yet to report
	case unreachable(t):
		r.broken = append(r.broken, t)
	default:
		r.Passed++
	}
}

// failed reports whether a task has ended by itself, and was not meant to.
func (r *reading) failed(t *store.Task) bool {
	return orchestrator.EndCause(t) == reason.ByApp && (t.State != api.TaskComplete || !r.mayEnd())
}

// mayEnd reports whether the service's tasks are allowed to exit with 0.
func (r *reading) mayEnd() bool {
	p := r.svc.Spec.TaskTemplate.RestartPolicy
	return r.svc.Job() || p != nil && p.Condition != "" && p.Condition != swarm.RestartPolicyConditionAny
}

// givenUp reports whether a slot with this newest task is not worth waiting for.
func (r *reading) givenUp(t *store.Task) bool {
	if r.svc.Job() && t.Desired > api.TaskRunning && t.Slot != 0 { // also one that was lost with its node
		return true
	}
	if t.State.Terminal() {
		return t.Desired > api.TaskRunning && t.State != api.TaskShutdown // a successor would have come with the desired state
	}
	p := r.svc.Spec.TaskTemplate.RestartPolicy
	limited := p != nil && p.MaxAttempts != nil && *p.MaxAttempts > 0 && (p.Window == nil || *p.Window == 0)
	crashes := uint64(t.Restarts.GetCrashes())
	if r.svc.Job() {
		crashes = t.Restarts.GetAttempts()
	}
	return !limited && crashes >= maxCrashes && r.recent(t.Created)
}

// readUpdate takes over the orchestrator's judgement, and reports whether that is still to come.
func (r *reading) readUpdate() (updating bool) {
	st := r.svc.UpdateStatus
	why := st.Why()
	cause := &project.Cause{Service: r.svc.Name, Message: "service " + r.svc.Name + ": " + strings.TrimPrefix(st.GetMessage(), "rollback completed: ")}
	var t *store.Task
	if why.Code == reason.TaskFailed {
		if t = cmp.Or(r.tx.Task(why.Name), r.firstFailed); t != nil && t.ServiceID == r.svc.Id { // a slot keeps only a few ended tasks
			cause = r.cause(t)
		}
	}
	switch state := swarm.UpdateState(st.GetState()); state {
	case swarm.UpdateStatePaused, swarm.UpdateStateRollbackPaused:
		if r.Completed < r.Wanted || r.Wanted == 0 && t != nil && r.failed(t) { // an update also pauses for a task that was meant to end
			r.Failure = cause
		}
	case swarm.UpdateStateRollbackStarted, swarm.UpdateStateRollbackCompleted:
		if why.Code.Failure() && r.recent(st.Started) {
			r.Returned = cause
		}
		return state == swarm.UpdateStateRollbackStarted
	case swarm.UpdateStateUpdating:
		if why.Code == reason.Canary && r.Ready > 0 {
			r.Patient, r.Detail = true, cmp.Or(r.Detail, st.Message)
		}
		return true
	}
	return false
}

func (r *reading) cause(t *store.Task) *project.Cause {
	if t.State == api.TaskRunning && unreachable(t) {
		return &project.Cause{Service: r.svc.Name, Task: t.ID, Node: r.tx.Node(t.NodeID).GetHostname(), Message: fmt.Sprintf("service %s: %.500s", r.svc.Name, t.Status.Err)}
	}
	if !t.State.Terminal() && t.Desired <= api.TaskRunning { // the cluster keeps no ended tasks
		return &project.Cause{Service: r.svc.Name, Message: fmt.Sprintf("tasks of service %s failed %d times", r.svc.Name, t.Restarts.GetAttempts())}
	}
	c := &project.Cause{Service: r.svc.Name, Task: t.ID, Node: r.tx.Node(t.NodeID).GetHostname()}
	why := cmp.Or(t.Status.GetErr(), t.State.String())
	if !t.State.Terminal() {
		why = "it has lost its node, and may or may not have done its work"
	}
	if code := int(t.Status.GetExitCode()); t.State != api.TaskRejected && (code != 0 || t.State == api.TaskComplete) {
		c.ExitCode, why = &code, cmp.Or(t.Status.GetErr(), fmt.Sprint("it ended with exit code ", code))
	}
	c.Message = fmt.Sprintf("service %s failed on node %s: %.500s", c.Service, c.Node, strings.TrimPrefix(why, "task: "))
	return c
}
