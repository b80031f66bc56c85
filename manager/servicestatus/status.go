// Package servicestatus reads from a service's tasks and update status whether a change of it has worked. It keeps nothing.
package servicestatus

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
	"skein/manager/api/slots"
	"skein/manager/api/specdefault"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/serving"
	"skein/manager/store/stopstate"
	"skein/manager/volumes"
	"skein/runtime/reason"
)

const (
	// maxCrashes in a row fail a slot that no rolling update watches. Many programs exit until their database answers.
	maxCrashes = orchestrator.CrashLoopLength
	// maxRetryStart bounds the wait for a retry to begin. The orchestrator leaves no sign if it finds nothing to try again.
	maxRetryStart = 5 * time.Second
)

// Status is how far a service is with its current spec.
type Status struct {
	Wanted, Ready, Completed int      // slots; completed ones are ready too
	Assigned                 []string // ids of tasks that their nodes are to start
	// Placed slots have a task of the current spec on a node. In Passed ones it has outlived its monitor time, or completed.
	Placed, Passed int
	// NoNode slots have no task on any node that is up. The task of an Abandoned one was ended by its node or an operator, and the restart
	// policy starts no other. Excused is how many of both kinds are left out of the verdict: see Excuse.
	NoNode, Abandoned, Excused int
	// LockedOut slots have a database server that waits for the directory of another, which keeps running. LockedOutCause tells of one.
	LockedOut      int
	LockedOutCause *project.Cause
	// Settled is Done, but for the slots of those three kinds.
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
	// KilledAtStart is the first crash that counts, if that was a health check which ended a starting task. Its slot may yet recover.
	KilledAtStart *project.Cause

	excusedLockedOut int // see ExcuseLockedOut
}

// reading is one look at a service.
type reading struct {
	Status
	tx          store.ReadTx
	svc         *store.Service
	since, now  time.Time
	upToDate    func(*store.Task) bool
	exitExcused func(*store.Task) bool
	rerouted    bool
	abandoned   *store.Task   // of one of the Abandoned slots
	broken      []*store.Task // the newest task of each slot that has failed
	firstFailed *store.Task

	outwaitsCrashes bool  // a slot fails only when its restart policy gives up
	crashesSince    int64 // a crash loop counts only if it goes on after this time
	ignoresRoutes   bool  // a task passes although it does not listen where a route leads
	untried         int   // NoNode slots whose task of the current spec has yet to look for a node
}

// Read returns the status of a service. Crashes and rollbacks before since do not count.
func Read(tx store.ReadTx, svc *store.Service, since, now time.Time) Status {
	if isIdle(tx, svc) {
		return Status{Done: true}
	}
	return newReading(tx, svc, since, now).readAll()
}

// isIdle reports whether a change of a service starts no task.
func isIdle(tx store.ReadTx, svc *store.Service) bool {
	return cronjob.Is(svc.Spec) || stopstate.IsStopped(tx, svc)
}

func newReading(tx store.ReadTx, svc *store.Service, since, now time.Time) *reading {
	return &reading{
		tx: tx, svc: svc, since: since, now: now,
		upToDate: lineage.UpToDate(tx, svc), exitExcused: orchestrator.ExitExcused(tx, svc), rerouted: rerouted(svc),
	}
}

// readAll judges the service by all its slots, and by its update.
func (r *reading) readAll() Status {
	nodes := r.countWanted()
	for _, tasks := range serving.Slots(r.tx, r.svc.Id) {
		if nodes == nil || nodes[tasks[0].NodeID] {
			r.readSlot(tasks)
		}
	}
	if r.firstFailed != nil && mayStartSlowly(r.firstFailed) {
		r.KilledAtStart = r.cause(r.firstFailed)
	}
	updating := r.readUpdate()
	if updating || r.Failure != nil {
		// An update does not end while no slot has a node, but there is nothing left to watch.
		r.Settled = r.Failure == nil && r.NoNode+r.LockedOut == r.Wanted
		if r.Settled {
			r.Failure = r.LockedOutCause
		}
		return r.Status
	}
	if deadline := r.retryDeadline(); deadline.After(r.now) {
		r.Wake = deadline
		return r.Status
	}
	r.judgeSlots()
	return r.Status
}

// retryDeadline returns until when the failures of an earlier attempt do not count; zero if there are none. The write that retries or
// edits a failed update clears its status, and the orchestrator begins anew only in its next pass.
func (r *reading) retryDeadline() time.Time {
	mayRetry := r.svc.UpdateStatus.GetState() == "" && r.svc.Lineage.GetKeepsPrevious()
	isEarlier := func(t *store.Task) bool { return t.Revision < lineage.UpdateRevision(r.svc) }
	if !mayRetry || !slices.ContainsFunc(r.broken, isEarlier) {
		return time.Time{}
	}
	return time.Unix(0, r.svc.RevisionCreated()).Add(maxRetryStart)
}

// judgeSlots draws the conclusion from the counted slots of a service that no rolling update watches.
func (r *reading) judgeSlots() {
	var toleratedRatio float32
	if u := r.svc.Spec.UpdateConfig; u != nil {
		toleratedRatio = u.MaxFailureRatio
	}
	if float32(len(r.broken)) > toleratedRatio*float32(r.Wanted) {
		// The first crash is most likely the real cause, and later ones may only follow from it.
		r.Failure = r.cause(cmp.Or(r.firstFailed, r.broken[0]))
		return
	}
	lacking := r.NoNode + r.Abandoned + r.LockedOut
	decided := r.Passed + len(r.broken) + lacking
	// More ready tasks than wanted mean that a scale-down is still under way.
	r.Settled = decided == r.Wanted && r.Ready <= r.Wanted
	r.OnlyUnhealthy = r.Unhealthy > 0 && decided+r.Unhealthy == r.Wanted
	r.Done = r.Settled && lacking == 0
	if r.Done {
		r.Detail = ""
	}
	// Waiting would bring neither a locked-out slot nor an abandoned one back.
	if r.Settled {
		r.Failure = r.LockedOutCause
	}
	if r.Settled && r.Abandoned > 0 {
		r.Failure = r.cause(r.abandoned)
	}
}

// countWanted sets Wanted. For a global service it returns the nodes that should run a task, and for any other nil.
func (r *reading) countWanted() (nodes map[string]bool) {
	switch mode := r.svc.Spec.Mode; {
	case mode.ReplicatedJob != nil:
		r.Wanted = int(*cmp.Or(mode.ReplicatedJob.TotalCompletions, new(uint64(1))))
	case mode.Global == nil && mode.GlobalJob == nil:
		r.Wanted = adjusted.Replicas(r.tx, r.svc)
	default:
		global := NodesOfGlobal(r.tx, r.svc)
		nodes = global.Wanted
		if len(global.Silent) > 0 {
			r.Detail = "no contact with node " + global.Silent[0]
		}

		down := len(global.Down)
		r.Wanted = len(nodes)
		if r.Wanted == 0 && down > 0 && !HasCompleted(r.tx, r.svc) { // it should run, so it does not succeed without a task
			r.Wanted = down
			r.NoNode = down
			r.Detail = "all nodes that may run it are down or unfit"
		}
	}
	return nodes
}

// HasCompleted reports whether a service is a job whose current execution has completed on any node.
func HasCompleted(tx store.ReadTx, svc *store.Service) bool {
	hasCompleted := func(t *store.Task) bool { return t.State == api.TaskComplete && t.Revision == svc.Revision }
	return svc.Job() && slices.ContainsFunc(tx.TasksByService(svc.Id), hasCompleted)
}

// readSlot counts one slot, given its tasks with the oldest first.
func (r *reading) readSlot(tasks []*store.Task) {
	newest := tasks[len(tasks)-1]
	if lacksNode(r.tx, tasks, orchestrator.OnDownNode) {
		r.NoNode++
		r.Detail = newest.Status.GetErr()
		if newest.Live() {
			r.Detail = "node " + r.tx.Node(newest.NodeID).GetHostname() + " is down"
		} else if !r.upToDate(newest) {
			r.untried++
		}
		return
	}
	makesRoom := slices.ContainsFunc(tasks, func(t *store.Task) bool { return t.Live() && t.Desired > api.TaskRunning })
	ofAnySpec := serving.Read(r.tx, tasks)
	tasks = r.tasksOfCurrentSpec(tasks)
	if len(tasks) == 0 {
		return
	}
	r.noteFirstFailure(tasks)

	// The task that runs speaks for the slot. If none does, the newest one tells why.
	t := tasks[len(tasks)-1]
	if i := slices.IndexFunc(tasks, r.runs); i >= 0 {
		t = tasks[i]
	}
	if t.State >= api.TaskAssigned {
		r.Placed++
	}
	if why := volumes.LockedOut(r.tx, t); why != "" {
		r.noteLockedOut(t, why)
		return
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
	case serving.Staying.Task(r.tx, t):
		r.monitor(t)
	case r.awaitsStart(t), r.awaitsSuccessorOnItsNode(t):
	case r.isAbandoned(t):
		r.Abandoned++
		r.abandoned = t
	case r.givenUp(t) && (r.svc.Job() || !isRedirected(tasks)):
		r.broken = append(r.broken, t)
	case t.Desired == api.TaskReady && ofAnySpec.State == slots.AwaitsHeldNode:
		r.Detail = describeHeldStop(r.tx.Node(ofAnySpec.Witness.NodeID))
	case t.State < api.TaskAssigned && makesRoom: // it lacks a node only until the old task has stopped
	case t.State != api.TaskRunning:
		if t.Live() && t.Desired == api.TaskRunning {
			r.Assigned = append(r.Assigned, t.ID)
		}
		r.Detail = cmp.Or(obstacleToStart(serving.Read(r.tx, tasks)), r.Detail)
	}
}

func describeHeldStop(node *store.Node) string {
	if node.AwaitsUpgrade() {
		return fmt.Sprintf(`an old task must stop first, and its node %s needs an upgrade: see "skein status"`, node.Hostname)
	}
	return fmt.Sprintf(`an old task must stop first, and its node %s is unreachable: see "skein status"`, node.Hostname)
}

// obstacleToStart returns why no task of a slot runs yet, such as the error of its pull; "" if nothing is known to be wrong.
func obstacleToStart(slot slots.Slot[*store.Task]) string {
	switch t := slot.Witness; {
	case slot.State == slots.NoNode, slot.State == slots.AwaitsVolume, slot.State == slots.StartFails && unreachable(t):
		return t.Status.Err
	case slot.State == slots.StartFails, t.State == api.TaskRejected:
		return "last error: " + t.Status.GetErr() // The store keeps it until the task runs, also if a later attempt has got further.
	case slot.State == slots.Restarting && slot.Exited.State == api.TaskRejected:
		// A node rejects a task after a minute of failed pulls. The first pull of its successor may take as long to fail.
		return "last error: " + slot.Exited.Status.GetErr()
	}
	return ""
}

// tasksOfCurrentSpec drops the tasks of a slot that say nothing about the current spec. It overwrites its argument.
func (r *reading) tasksOfCurrentSpec(tasks []*store.Task) []*store.Task {
	newest := tasks[len(tasks)-1]
	awaitsUpdate := slices.ContainsFunc(tasks, func(t *store.Task) bool {
		holdsSlot := t == newest || t.Desired <= api.TaskRunning
		return holdsSlot && !r.upToDate(t)
	})
	return slices.DeleteFunc(tasks, func(t *store.Task) bool {
		if !r.upToDate(t) {
			return true
		}
		// An earlier revision may have had the same spec. While the slot awaits its update, what became of the spec then says nothing.
		return awaitsUpdate && t.Revision < lineage.UpdateRevision(r.svc) && t.Desired > api.TaskRunning
	})
}

// noteFirstFailure keeps the service's earliest crash that counts, whose log a failed deploy shows.
func (r *reading) noteFirstFailure(tasks []*store.Task) {
	for _, t := range tasks {
		if !r.failed(t) || !r.recent(t.Updated) || r.exitExcused(t) {
			continue
		}
		if r.firstFailed == nil || t.Updated < r.firstFailed.Updated {
			r.firstFailed = t
		}
	}
}

// runs reports whether a task runs, is meant to, and is on a node that is up.
func (r *reading) runs(t *store.Task) bool {
	return serving.NodeNotDown.Task(r.tx, t)
}

// awaitsStart reports whether the newest task of a slot has ended with a stop of its stack, and is about to get a successor.
func (r *reading) awaitsStart(t *store.Task) bool {
	return t.Desired > api.TaskRunning && orchestrator.EndCause(t) != reason.ByApp && stopstate.Resumes(r.tx, r.svc, t)
}

// awaitsSuccessorOnItsNode reports whether a global task has ended with its node, as in a reboot, and is about to be replaced. The node
// is back and reports that end before the orchestrator has made the next task.
func (r *reading) awaitsSuccessorOnItsNode(t *store.Task) bool {
	endedWithNode := t.State == api.TaskFailed && orchestrator.EndCause(t) == reason.ByNode
	mayRestart := specdefault.RestartPolicyOf(r.svc.Spec).Condition != swarm.RestartPolicyConditionNone
	return t.Slot == 0 && endedWithNode && mayRestart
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

// recent reports whether something happened late enough to count for the verdict.
func (r *reading) recent(unixNano int64) bool { return !time.Unix(0, unixNano).Before(r.since) }

// monitorPeriod returns for how long a task has to run before it counts as good.
func (r *reading) monitorPeriod(t *store.Task) time.Duration {
	u := r.svc.Spec.UpdateConfig
	if u == nil || u.Monitor <= 0 {
		return specdefault.Monitor
	}
	// A long period is meant for the tasks of this change. One that was there before must not hold up the verdict for that long.
	if !r.recent(t.Created) {
		return min(u.Monitor, specdefault.Monitor)
	}
	return u.Monitor
}

// monitor counts a running task as ready, and as passed or broken once its monitor period is over.
func (r *reading) monitor(t *store.Task) {
	passed, lookAgain := orchestrator.PassedMonitor(r.tx, t, int64(r.monitorPeriod(t)), r.now.UnixNano())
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
	case unreachable(t) && !r.ignoresRoutes:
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

	// A global job's task gets its successor when its node is back, unless the restart policy forbids that.
	isNeverRestarted := specdefault.RestartPolicyOf(r.svc.Spec).Condition == swarm.RestartPolicyConditionNone
	if r.svc.Job() && t.Desired > api.TaskRunning && t.State == api.TaskShutdown && isNeverRestarted {
		return true
	}

	// A task that was rejected while it was prepared stays the newest for the whole restart delay.
	awaitsDelay := t.State == api.TaskRejected && t.Desired == api.TaskReady
	if t.State.Terminal() && !awaitsDelay {
		return t.Desired > api.TaskRunning && t.State != api.TaskShutdown // a successor would have come with the desired state
	}
	if r.outwaitsCrashes {
		return false
	}
	if limitsAttempts(r.svc.Spec.TaskTemplate.RestartPolicy) {
		return false // The owner has chosen the number of attempts, and the orchestrator gives the slot up after them.
	}
	crashes := uint64(t.Restarts.GetCrashes())
	if r.svc.Job() {
		crashes = t.Restarts.GetAttempts()
	}
	return crashes >= maxCrashes && r.recent(t.Created) && t.Created >= r.crashesSince
}

// isRedirected reports whether the last attempt of a slot was called off before it started, as when its data has turned up on another
// node. The next task inherits the earlier crashes, but deserves its one try.
func isRedirected(slot []*store.Task) bool {
	newest := slot[len(slot)-1]
	for _, t := range slices.Backward(slot) {
		if t.State.Terminal() && t.State != api.TaskShutdown {
			return false
		}
		if t.Desired > api.TaskRunning {
			return t.Started == 0 && t.Revision == newest.Revision
		}
	}
	return false
}

// limitsAttempts reports whether a restart policy is sure to stop restarting a slot that keeps crashing. With a window it may not,
// because attempts outside the window are forgotten.
func limitsAttempts(p *swarm.RestartPolicy) bool {
	if p == nil || p.MaxAttempts == nil || *p.MaxAttempts == 0 {
		return false
	}
	return p.Window == nil || *p.Window == 0
}

// readUpdate takes over the orchestrator's judgement, and reports whether that is still to come.
func (r *reading) readUpdate() (updating bool) {
	st := r.svc.UpdateStatus
	why := st.Why()
	cause := &project.Cause{Service: r.svc.Name, Message: "service " + r.svc.Name + ": " + strings.TrimPrefix(st.GetMessage(), "rollback completed: ")}
	var culprit *store.Task
	if why.Code == reason.TaskFailed {
		// A slot keeps only a few ended tasks, so the one that the status names may be gone.
		culprit = cmp.Or(r.tx.Task(why.Name), r.firstFailed)
	}
	if culprit != nil && culprit.ServiceID == r.svc.Id {
		cause = r.cause(culprit)
	}
	switch state := swarm.UpdateState(st.GetState()); state {
	case swarm.UpdateStatePaused, swarm.UpdateStateRollbackPaused:
		// An update also pauses for an exit with 0 in the place of a running task. That is no failure if all slots have completed, and
		// the service is no server.
		crashedWithoutSlots := r.Wanted == 0 && culprit != nil && r.failed(culprit)
		if r.Completed < r.Wanted || crashedWithoutSlots || r.isExitedServer(culprit) {
			r.Failure = cause
		}
	case swarm.UpdateStateRollbackStarted, swarm.UpdateStateRollbackCompleted:
		if why.Code.Failure() && r.recent(st.Started) {
			r.Returned = cause
		}
		return state == swarm.UpdateStateRollbackStarted
	case swarm.UpdateStateUpdating:
		if why.Code == reason.Canary && r.Ready > 0 {
			r.Patient = true
			r.Detail = cmp.Or(r.Detail, st.Message)
		}
		return true
	}
	return false
}

// cause explains to the user how a task has failed.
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
	// A status without an exit code reads as 0 too, so 0 is only believed of a task that has completed.
	code := int(t.Status.GetExitCode())
	hasExitCode := t.State != api.TaskRejected && (code != 0 || t.State == api.TaskComplete)
	if hasExitCode {
		c.ExitCode = &code
		why = cmp.Or(t.Status.GetErr(), fmt.Sprint("it ended with exit code ", code))
	}
	failed := "failed"
	switch t.Status.Why().Code {
	case reason.Unhealthy, reason.ProbeNotRun, reason.ProbeTimeout:
		failed = "failed its health check"
		why = strings.TrimPrefix(why, "wait until ready: ")
	}
	c.Message = fmt.Sprintf("service %s %s on node %s: %.500s", c.Service, failed, c.Node, strings.TrimPrefix(why, "task: "))
	if mayStartSlowly(t) {
		c.Message += "; if it only starts slowly, raise the check's start_period"
	}
	return c
}

// mayStartSlowly reports whether a task was ended by a health check that could be run, and had never passed.
func mayStartSlowly(t *store.Task) bool {
	why := t.Status.Why().Code
	return t.Started == 0 && (why == reason.Unhealthy || why == reason.ProbeTimeout)
}
