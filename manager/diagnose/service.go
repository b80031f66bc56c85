package diagnose

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/cronjob"
	"skein/manager/api/health"
	"skein/manager/api/placeholder"
	"skein/manager/api/printable"
	"skein/manager/api/slots"
	"skein/runtime/reason"
	"skein/runtime/shellquote"
)

const (
	stackLabel = "com.docker.stack.namespace"
	// slowStart is when a task without an error is worth a remark.
	slowStart = 30 * time.Second
	// maxCauses bounds how many distinct errors of one service are explained.
	maxCauses = 10
	// lastWords are the lines in which a program says why it ends, with a stack trace.
	lastWords = 30
)

// service is one with its tasks.
type service struct {
	*cluster
	swarm.Service
	slots   [][]api.Task // each with its oldest task first
	running []api.Task
	// upstream is what its tasks wait for. It is nil until they have been examined, and if there is nothing.
	upstream *upstream
}

func (c *cluster) service(svc swarm.Service, tasks []api.Task) *service {
	s := &service{cluster: c, Service: svc, running: where(tasks, runs)}

	// A job has no updates. One that has failed is shown as paused for Docker's client, and a rollback would run its old version.
	if s.isJob() {
		s.UpdateStatus = nil
	}

	tasks = where(tasks, func(t api.Task) bool { return t.DesiredState != swarm.TaskStateRemove })
	slices.SortStableFunc(tasks, func(a, b api.Task) int {
		return cmp.Or(a.Slot-b.Slot, strings.Compare(s.taskName(a), s.taskName(b)), a.CreatedAt.Compare(b.CreatedAt))
	})
	for slot := range slots.Group(slices.Values(tasks), s.taskName) {
		s.slots = append(s.slots, slices.Clone(slot))
	}
	return s
}

// exited reports whether a task's program ran and ended by itself.
func exited(t api.Task) bool {
	return t.Cause() == reason.ByApp && (t.Status.State == swarm.TaskStateComplete || t.Reason.Code.Ran())
}

// interrupted reports whether a task's node or an operator has ended it, which says nothing about its program.
func interrupted(t api.Task) bool {
	return t.Cause() == reason.ByNode || t.Cause() == reason.ByOperator
}

// interruption explains such a task.
func (s *service) interruption(t api.Task) Finding {
	fix := s.retry().WithNote("That runs it again, if its restart policy does not.")
	if t.Cause() == reason.ByOperator {
		return problem("interrupted", fix, "its container on node %s was stopped by hand", s.hostOf(t.NodeID))
	}
	return problem("interrupted", fix, "node %s ended the task or lost it, as in a reboot", s.hostOf(t.NodeID))
}

func sameSpec(a, b api.Task) bool { return reflect.DeepEqual(a.Spec, b.Spec) }

// taskName is the same for all tasks of a slot.
func (s *service) taskName(t api.Task) string {
	if m := s.Spec.Mode; m.Global != nil || m.GlobalJob != nil {
		return s.Spec.Name + "." + t.NodeID
	}
	return s.Spec.Name + "." + strconv.Itoa(t.Slot)
}

func (s *service) isJob() bool {
	return s.Spec.Mode.ReplicatedJob != nil || s.Spec.Mode.GlobalJob != nil
}

// retry is the Fix that replaces the tasks. It changes nothing that a Compose file holds.
func (s *service) retry() Fix { return run("skein service update --force {}", s.Spec.Name) }

// update is the Fix "skein service update" with flags that change what a Compose file holds.
func (s *service) update(flags string, args ...any) Fix {
	fix := run("skein service update "+flags+" {}", append(args, s.Spec.Name)...)
	if stack := s.Spec.Labels[stackLabel]; stack != "" {
		fix = fix.WithNote("Make the same change in the Compose file of stack %s, or the next deploy undoes it.", stack)
	}
	return fix
}

func (s *service) state() string {
	if placeholder.Is(&s.Spec) {
		return "not started: its turn in the deploy has not come. If that deploy has failed, deploy the stack again"
	}
	running := where(s.running, func(t api.Task) bool { return !s.nodeOf(t).IsLost() && t.Reason.Code != reason.Paused })
	state := fmt.Sprintf("tasks running: %d", len(running))
	if r := s.Spec.Mode.Replicated; r != nil {
		state = fmt.Sprintf("%d of %d replicas running", len(running), orZero(r.Replicas))
	}
	if h := s.health().State; h == health.Degraded || h == health.Down {
		state += "; " + string(h)
	}
	if u := s.UpdateStatus; u != nil && u.State != swarm.UpdateStateCompleted {
		state += "; update: " + strings.ReplaceAll(string(u.State), "_", " ")
	}
	return state
}

func (s *service) check() []Finding {
	if s.health().Stopped {
		stack := s.Spec.Labels[api.StackLabel]
		return about("service "+s.Spec.Name, append(s.checkData(), advice("stopped", run("skein stack start {}", stack), "stack %s is stopped", stack))...)
	}
	current := where(s.withoutAbandonedTasks(), s.isCurrent)
	var found []Finding
	if cronjob.Is(&s.Spec) {
		found, current = s.checkCron()
	}
	if data := s.checkData(); data != nil { // what its tasks say follows from that
		return about("service "+s.Spec.Name, append(s.checkMembers(), data...)...)
	}
	found = append(found, s.withSharedCause(s.checkSlots(current))...)
	if s.Spec.Mode.Global != nil && len(s.running) == 0 && len(found) == 0 && !slices.ContainsFunc(s.eligible(), available) {
		found = append(found, s.noNode(s.eligible()))
	}
	switch u := orZero(s.UpdateStatus); {
	case u.State == swarm.UpdateStatePaused && len(found) == 0 && !s.taskEndedSince(orZero(u.StartedAt)):
		// It was paused for its answers. A forced update would find its tasks healthy, and replace those that work.
		found = append(found, problem("update-paused", run("skein service rollback {}", s.Spec.Name), "%s", u.Message))
	case u.State == swarm.UpdateStatePaused && len(found) == 0:
		found = append(found, problem("update-paused", s.retry().WithNote("Or roll back: skein service rollback %s", shellquote.Word(s.Spec.Name)), "%s", u.Message))
	case u.State == swarm.UpdateStateRollbackPaused && len(found) == 0:
		found = append(found, problem("update-paused", s.retry(), "%s", u.Message))
	case u.State == swarm.UpdateStateRollbackCompleted:
		found = append(found, advice("rolled-back", Fix{}.WithNote("What was changed: skein service history %s", shellquote.Word(s.Spec.Name)), "%s", describeRollback(u.Message)))
	}
	return about("service "+s.Spec.Name, slices.Concat(s.checkMembers(), found, s.checkListeners(), s.checkRoutes(), s.checkHealth(found))...)
}

// taskEndedSince reports whether a task that was made after a time has ended by itself.
func (s *service) taskEndedSince(since time.Time) bool {
	byItself := []swarm.TaskState{swarm.TaskStateFailed, swarm.TaskStateRejected, swarm.TaskStateComplete}
	return slices.ContainsFunc(slices.Concat(s.slots...), func(t api.Task) bool {
		return !t.CreatedAt.Before(since) && slices.Contains(byItself, t.Status.State)
	})
}

// isCurrent reports whether the newest task of a slot is more than history.
func (s *service) isCurrent(tasks []api.Task) bool {
	switch t, mode := tasks[len(tasks)-1], s.Spec.Mode; {
	case s.isJob():
		return orZero(t.JobIteration) == orZero(s.JobStatus).JobIteration
	case !ended(t):
		return true
	case mode.Global != nil:
		return available(s.byID[t.NodeID]) && len(s.unmet(s.byID[t.NodeID])) == 0
	default:
		return uint64(len(s.running)) < orZero(orZero(mode.Replicated).Replicas)
	}
}

// suspect returns the task whose cause is worth a search, if the state of a slot calls for one.
func (s *service) suspect(slot slots.Slot[api.Task]) (api.Task, bool) {
	t, before := slot.Witness, slot.Exited
	isRetry := slot.FollowsExit && sameSpec(t, before) && !interrupted(before)

	switch state := slot.State; {
	case state == slots.Serving:
		return before, isRetry && exited(before) && s.health().Has(health.CrashLoop)
	case state == slots.Restarting && isRetry && (failed(before) || !s.isJob()):
		return before, true
	case state == slots.Restarting, state == slots.Starting:
		return t, t.DesiredState == swarm.TaskStateRunning && s.now.Sub(t.Status.Timestamp) > slowStart
	case state == slots.AwaitsHeldNode:
		return t, !slot.Serves
	}
	return t, !slot.State.IsOver()
}

// checkSlots explains each distinct error once.
func (s *service) checkSlots(current [][]api.Task) (found []Finding) {
	var samples []api.Task
	alike := map[string][]string{}
	key := func(t api.Task) string { return string(t.Status.State) + strings.ReplaceAll(t.Status.Err, t.ID, "") }
	for _, slot := range current {
		if t, wrong := s.suspect(s.readSlot(slot)); wrong {
			if alike[key(t)] == nil {
				samples = append(samples, t)
			}
			alike[key(t)] = append(alike[key(t)], strings.TrimSuffix(s.taskName(t)+" on "+s.hostOf(t.NodeID), " on "))
		}
	}
	for _, t := range samples[:min(len(samples), maxCauses)] {
		names := alike[key(t)]
		f := s.explain(t, len(names))
		state := string(t.Status.State)
		if s.nodeOf(t).IsLost() && !ended(t) {
			state += " when its node last reported"
		}
		f = f.With(strings.TrimSuffix(fmt.Sprintf("%s: %s: %s", strings.Join(checkup.Few(names), ", "), state, cmp.Or(t.Status.Err, activityOf(t))), ": "))
		if u := orZero(s.UpdateStatus); u.State == swarm.UpdateStatePaused && s.PreviousSpec != nil && (len(f.Fix.Needs) > 0 || f.Fix.Command == "" && f.Severity == checkup.Problem) {
			f.Cause += "; the update is paused"
			f.DownNode = "" // The node's fix does not resume the update.
			forward := f.Fix.Command
			if f.Fix = run("skein service rollback {}", s.Spec.Name); forward != "" {
				f.Fix = f.Fix.WithNote("Or fix the new version: %s", forward)
			}
		}
		if i := slices.IndexFunc(found, func(o Finding) bool { return o.Cause == f.Cause }); i >= 0 {
			found[i] = found[i].With(f.Details[len(f.Details)-1])
		} else {
			found = append(found, f)
		}
	}
	return found
}

// activityOf returns what a task that is starting waits for, if its node has said so.
func activityOf(t api.Task) string {
	if t.Status.State != swarm.TaskStateStarting || t.Status.Message == string(t.Status.State) {
		return ""
	}
	return t.Status.Message
}

// explain finds the cause for a task that stands for count alike.
func (s *service) explain(t api.Task, count int) Finding {
	node := s.nodeOf(t)
	cannotStop := node.TooOld && t.DesiredState == swarm.TaskStateShutdown

	switch why := t.Reason.Code; {
	case !ended(t) && (node.IsLost() || cannotStop):
		return s.unavailable(s.byID[t.NodeID], s.Spec.Name)
	case why == reason.Paused:
		fix := run("skein unpause {}", orZero(t.Status.ContainerStatus).ContainerID).WithNote("A pause for a backup ends by itself; ending it early fails the backup.")
		return problem("paused", fix.On(s.hostOf(t.NodeID)), "%s is paused, so it answers nothing", s.taskName(t))
	case why == reason.RouteUnreachable:
		return s.unreachable(t)
	case interrupted(t):
		return s.interruption(t)
	case exited(t):
		q := s.inquire(t)
		q.ailing, q.log = true, s.logs(t, fmt.Sprint("tail=", lastWords))
		f := s.exitFailure(t, strings.ToLower(strings.Join(q.log, "\n")))
		if f.Check == "crash" || f.Check == "unhealthy" {
			causes := q.causes()
			if f.Check == "unhealthy" {
				causes = append(q.checkProbeAddress(), causes...)
			}
			if causes = problemsFirst(causes); checkup.HasProblem(causes) {
				causes[0].Cause = f.Cause + ": " + causes[0].Cause
				f = causes[0]
			}
		}
		f.Logs = lastLines(q.log)
		return f
	case t.Status.Err == "":
		return advice("slow-start", Fix{}.WithNote("A task prepares while its image is pulled, and starts until its health check passes and its ports are open."),
			"a task has been %s for %s", t.Status.State, printable.Duration(s.now.Sub(t.Status.Timestamp)))
	case t.Status.State == swarm.TaskStatePending || t.Status.State == swarm.TaskStateNew:
		return s.unplaced(t, count)
	}
	return s.startFailure(t)
}

// checkCron also returns the last attempt of the last run.
func (s *service) checkCron() (found []Finding, last [][]api.Task) {
	for _, job := range where(s.jobs(), func(j cronjob.Job) bool { return j.ServiceID == s.ID }) {
		if job.Frozen {
			found = append(found, advice("frozen", s.unfreeze(), "a freeze stops the schedule %q", job.Schedule))
		}
		started := where(job.Runs, func(r cronjob.Run) bool { return len(r.Tasks) > 0 })
		if len(started) == 0 {
			continue
		}
		r := slices.MaxFunc(started, func(a, b cronjob.Run) int { return cmp.Compare(a.Number, b.Number) })
		if r.State == cronjob.Failed {
			found = append(found, problem("cron", run("skein cron run {}", s.Spec.Name).WithNote("Fix the cause first."), "run %d failed: %s", r.Number, r.Reason))
		}
		for _, t := range where(slices.Concat(s.slots...), func(t api.Task) bool { return t.ID == r.Tasks[len(r.Tasks)-1] }) {
			last = append(last, []api.Task{t})
		}
	}
	return found, last
}

func (s *service) unfreeze() Fix {
	switch {
	case s.Spec.Labels[api.LabelFreeze] == "on":
		return s.update("--detach --label-rm {}", api.LabelFreeze)
	case s.labels()[api.LabelFreeze] == "on":
		return run("skein unfreeze").WithNote("That ends the freeze of the whole cluster.")
	}
	return run("skein unfreeze {}", s.Spec.Name)
}

// canLimitMemory reports whether the service's tasks could stay where they run if they had a memory limit.
func (s *service) canLimitMemory() bool {
	return !slices.ContainsFunc(slices.Concat(s.slots...), func(t api.Task) bool { return runs(t) && !checkup.LimitsMemory(s.byID[t.NodeID]) })
}

// checkSpec gives advice on a service that may well work.
func (s *service) checkSpec() (found []Finding) {
	if s.health().Stopped { // It refuses the updates that would be advised.
		return nil
	}

	if limits(s.Spec.TaskTemplate).MemoryBytes == 0 && s.canLimitMemory() {
		found = append(found, advice("no-limit", s.update("--limit-memory {}", need("SIZE")), "no memory limit: one task can take all of its node's memory"))
	}
	var c container.InspectResponse // the image may have a check
	if test := orZero(orZero(s.Spec.TaskTemplate.ContainerSpec).Healthcheck).Test; len(test) < 2 && !s.isJob() && len(s.running) > 0 &&
		s.src.get(s.ctx, extraWait, "/containers/"+orZero(s.running[0].Status.ContainerStatus).ContainerID+"/json", &c) == nil && orZero(c.State).Health == nil {
		found = append(found, advice("no-health-check", s.update("--health-cmd {}", need("COMMAND")), "no health check: a task that hangs is not replaced"))
	}
	return about("service "+s.Spec.Name, found...)
}

func limits(t swarm.TaskSpec) swarm.Limit { return orZero(orZero(t.Resources).Limits) }
