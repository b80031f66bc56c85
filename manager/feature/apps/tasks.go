package apps

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/api/slots"
	"skein/manager/control"
	"skein/manager/feature/cron"
	"skein/manager/feature/metrics"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/decision"
	"skein/manager/store/serving"
	"skein/manager/volumes"
	"skein/runtime/reason"
)

const (
	// startPatience is how long a task may pull its image and pass its health check before it counts as missing.
	startPatience = 10 * time.Minute
	killNotice    = health.KillNotice

	crashes     = orchestrator.CrashLoopLength
	crashWindow = 15 * time.Minute // for tasks that live too long for the orchestrator to count them as crashes
	crashCalm   = 5 * time.Minute  // a task that runs so long ends the loop
)

// countSlots counts the slots that serve, and names what keeps one of the others from it.
func (v *tally) countSlots(tx store.ReadTx, unfit map[string]*store.Node) {
	for tasks := range serving.EachSlot(tx, v.ID) {
		slot := serving.ReadRefs(tx, tasks)
		newest := tasks[len(tasks)-1]

		v.unhealthy = cmp.Or(v.unhealthy, unhealthyStatus(tx, tasks))
		if !slot.State.IsOver() {
			v.crashLoop(tx, tasks)
			v.noteClosedPort(newest)
		}
		if slot.FollowsExit {
			v.killed(slot.Exited, tasks)
		}
		v.noteWitness(tasks)
		v.onUnfitNode(tasks, unfit)
		v.givenUp(tx, newest)

		switch {
		case slot.Serves:
			v.Running++
			v.Wanted++
			if v.betweenCrashes(tasks) {
				v.fleeting++
			}
		case slot.State == slots.Removed:
		case slot.State == slots.Completed && !v.called():
			v.done++
		case slot.State == slots.Stopped, slot.State == slots.Lost && v.unreachable(tx, newest):
			isLost := serving.NodeOf(tx, newest.NodeID()).IsLost()
			v.abandoned = v.abandoned || isLost || newest.State().Terminal() && !v.within(time.Minute, newest.Updated())
		default:
			v.Wanted++
			if v.obstacle == "" {
				v.obstacle = v.obstacleOf(tx, slot, tasks)
			}
		}
	}
}

// unreachable reports whether a lost task is only still wanted because its node may come back.
func (v *tally) unreachable(tx store.ReadTx, t store.TaskRef) bool {
	v.doNotKeep()
	return orchestrator.Unreachable(tx, t, v.now)
}

// tasks compares the tally of the slots with what the service should have.
func (v *verdict) tasks(tx store.ReadTx, counted *tally) {
	obstacle := counted.obstacle
	if counted.unhealthy != nil {
		v.unhealthy(tx, counted.unhealthy)
	}
	switch {
	case cronjob.Is(v.svc.Spec):
		v.Wanted = 0
		v.runs(cron.Runs(tx, v.svc))
	case v.svc.Job():
		v.Wanted = 0
	case v.svc.Spec.Mode.Replicated != nil:
		filled := v.Wanted
		v.Wanted = max(0, adjusted.Replicas(tx, v.svc)-counted.done)
		if filled < v.Wanted && counted.abandoned {
			obstacle = cmp.Or(obstacle, "a task was lost with its node, and has not been replaced")
		}
	case v.Wanted == 0 && v.called(): // it is global
		v.Wanted, obstacle = 1, "the service is not scheduled on any node"
	}
	switch {
	case v.Wanted > 0 && v.Running > 0 && v.Running == counted.fleeting:
		v.add(health.Down, health.NoTask, "every task exits within seconds of starting")
	case v.Running >= v.Wanted:
	case v.Running == 0 && obstacle == "":
		v.add(health.Down, health.Starting, "its tasks are starting")
		v.doubt(health.NoTask)
	case v.Running == 0 && v.heldNode != "":
		v.add(health.Down, health.NoTask, "%s; no task is known to be running", obstacle)
	case v.Running == 0:
		v.add(health.Down, health.NoTask, "%s; no task is running", obstacle)
	case obstacle != "":
		v.add(health.Degraded, health.FewTasks, "%s; %d of %d tasks are running", obstacle, v.Running, v.Wanted)
	}
}

func (v *verdict) noteClosedPort(t store.TaskRef) {
	complains := t.State() == api.TaskRunning && t.Complaint().GetErr() != ""
	if complains && t.Status().Why().Code == reason.RouteUnreachable {
		v.closedPort = t.Status().Err
	}
}

// explainClosedPort gives failed requests their cause. Without any, it is a reason by itself.
func (v *verdict) explainClosedPort() {
	if v.closedPort == "" {
		return
	}
	if i := slices.IndexFunc(v.Reasons, func(r health.Reason) bool { return r.Code == health.Requests }); i >= 0 {
		v.Reasons[i].Text = decision.OneLine(v.Reasons[i].Text+": "+v.closedPort, maxText)
		return
	}
	v.add(health.Degraded, health.FewTasks, "a task cannot receive requests: %s", v.closedPort)
}

func (v *verdict) routed() bool { return len(route.OfSpec(v.svc.Spec)) > 0 }

func (v *verdict) publishes() bool {
	return v.svc.Spec.EndpointSpec != nil && len(v.svc.Spec.EndpointSpec.Ports) > 0
}

// called reports whether clients expect an answer of the service.
func (v *verdict) called() bool { return v.routed() || v.publishes() }

// obstacleOf says why a slot does not serve. It is empty for a slot that is just starting.
func (v *tally) obstacleOf(tx store.ReadTx, slot slots.Slot[store.TaskRef], tasks []store.TaskRef) string {
	t := slot.Witness
	switch slot.State {
	case slots.Completed:
		return "the program has exited, and its restart policy does not start it again"
	case slots.Failed:
		return v.cause(tx, t)
	case slots.Lost, slots.AwaitsHeldNode:
		return v.downNode(tx, t)
	case slots.Paused:
		return "a task is paused"
	case slots.NoNode:
		return t.Status().Err
	case slots.AwaitsVolume:
		if why := v.volumeObstacle(tx, t); why != "" {
			return why
		}
	}

	// The task is starting. That takes time, and may take several tries of a pull, but no failure before it is waited out.
	if slot.FollowsExit && metrics.Restarts(tasks).GetAttempts() > 0 {
		return v.cause(tx, slot.Exited)
	}
	if v.within(startPatience, t.Created()) {
		return ""
	}
	return cmp.Or(t.Status().GetErr(), "a task is not becoming ready")
}

// downNode names the node of a lost task, and the data there that the task waits for.
func (v *tally) downNode(tx store.ReadTx, t store.TaskRef) string {
	n := tx.Node(t.NodeID())
	if n.AwaitsUpgrade() {
		v.heldNode = ofNode(health.NodeTooOld, n).Subject()
		return "an old task must stop first, and its node " + n.Hostname + " needs an upgrade"
	}

	text := "node " + n.Hostname + " is down"
	if n.IsHeld() {
		text = "node " + n.Hostname + " is unreachable"
		v.heldNode = ofNode(health.NodeDown, n).Subject()
	}

	var held []string
	// The node is the cause even if the record of a volume does not decode.
	_ = store.Try(func() { held = volumes.Open(tx, nil).HeldBy(v.svc, t.Task()) })
	if len(held) == 0 {
		return text
	}
	v.doNotKeep()
	return text + ", and has its data (" + strings.Join(held, ", ") + ")"
}

// volumePatience covers the usual wait for a volume, which is for a predecessor to end.
const volumePatience = 10 * time.Second

// volumeObstacle explains a wait for a volume. One for another database server does not end by itself, so it gets no patience.
func (v *tally) volumeObstacle(tx store.ReadTx, t store.TaskRef) (why string) {
	// The other server may belong to another service, whose changes do not renew this tally.
	v.doNotKeep()
	// If a record does not decode, the task's own error tells of the wait after volumePatience.
	_ = store.Try(func() { why = volumes.LockedOut(tx, t.Task()) })

	if why == "" && !v.within(volumePatience, t.Created()) {
		return t.Status().Err
	}
	return why
}

func (v *tally) cause(tx store.ReadTx, t store.TaskRef) string {
	v.doNotKeep()
	if why := t.Status().Why(); why.Code == reason.Exited || why.Code == reason.CommandNotFound && why.Name != "" {
		return control.Cause(tx, v.svc, t.Task()) // The task's error would only repeat it.
	}
	return strings.TrimSuffix(control.Cause(tx, v.svc, t.Task())+": "+t.Status().GetErr(), ": ")
}

// crashLoop ends with a new spec, since restarts are counted anew.
func (v *tally) crashLoop(tx store.ReadTx, slot []store.TaskRef) {
	newest := slot[len(slot)-1]
	if v.Has(health.CrashLoop) {
		return
	}
	restarts := metrics.Restarts(slot)
	if restarts.GetAttempts() < crashes {
		return
	}
	if newest.State() == api.TaskRunning && !v.within(crashCalm, newest.Started()) {
		return
	}
	failures, cause := 0, "it exits soon after starting"
	excused := orchestrator.ExitExcused(tx, v.svc)
	for _, t := range slot {
		if slots.HasFailed(t.State()) && t.Status().Cause() == reason.ByApp && v.within(crashWindow, t.Updated()) {
			failures, cause = failures+1, v.cause(tx, t)
			// An excused exit ends a row of crashes, as in the orchestrator. A task that ran for long has not waited for a dependency.
			if task := t.Task(); orchestrator.FailedWithin(task, int64(orchestrator.ShortLife)) && excused(task) {
				failures = 0
			}
		}
	}
	v.doubt(health.CrashLoop)
	v.doubt(health.NoTask) // it runs between two crashes
	if failures >= crashes || restarts.Crashes >= crashes && (failures > 0 || len(slot) == 1) {
		v.add(health.Degraded, health.CrashLoop, "task %s was restarted %d times: %.280s", metrics.SlotName(v.svc, newest), restarts.Attempts, cause)
	}
}

// betweenCrashes reports whether a slot that serves has yet to outlive the tasks before it, which ended at once.
func (v *tally) betweenCrashes(slot []store.TaskRef) bool {
	return v.Has(health.CrashLoop) && metrics.Restarts(slot).GetCrashes() >= crashes && v.within(orchestrator.ShortLife, slot[len(slot)-1].Started()) &&
		!slices.ContainsFunc(slot[:len(slot)-1], func(t store.TaskRef) bool { return slots.Runs(t.State(), t.Desired()) }) // start-first
}

// killed looks at the task that the slot's newest has replaced without a change of the spec.
func (v *tally) killed(t store.TaskRef, slot []store.TaskRef) {
	if slots.HasFailed(t.State()) && v.within(killNotice, t.Updated()) && t.Status().Why().Code == reason.OutOfMemory && metrics.Restarts(slot).GetAttempts() > 0 {
		v.add(health.Degraded, health.Memory, "task %s ran out of memory and was OOM-killed", metrics.SlotName(v.svc, t))
	}
}

func (v *verdict) kills(last time.Time, measured bool) {
	if v.now.Sub(last) < killNotice && last.UnixNano() > v.svc.UpdateStatus.GetCompleted() {
		v.add(health.Degraded, health.Memory, "a process inside a running task ran out of memory and was OOM-killed")
	} else if !measured {
		v.doubt(health.Memory)
	}
}
