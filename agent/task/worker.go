package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"skein/manager/api"
	"skein/runtime/backoff"
	"skein/runtime/reason"
)

// worker carries out one task. Its fields besides the intent belong to its goroutine.
type worker struct {
	cfg      Config
	id       string
	log      *slog.Logger
	networks map[string]*api.NetworkRecord
	intent
	ctl  Controller
	over chan struct{} // closed when the task has ended

	runningSince   time.Time  // when it became RUNNING; zero before
	unhealthySince time.Time  // when its health check gave it up; zero before
	publishing     sync.Mutex // keeps the reports of several goroutines in order
	status         runningStatus

	// hadOOMKill says whether the kernel had killed a process of the task before it began to stop. It is nil until then.
	hadOOMKill *bool
}

// errLost ends a task that ran before the daemon or the machine was restarted.
var errLost = endedByNode.Mark(errors.New("task: its container is gone from this node"))

// The messages of a task that has a problem. Programs read the reason that comes with them.
const (
	messageLeaving     = "unhealthy: leaves rotation"
	messageWaiting     = "waiting for a volume"
	messageUnreachable = "a route cannot reach it"
)

// endedByNode is the reason of a task that its node has ended or lost, and whose exit code says nothing.
var endedByNode = reason.Reason{Code: reason.Other, Cause: reason.ByNode}

// stage is a step of a task's life; it returns the next one, nil at the end.
type stage func(*worker, context.Context) stage

func newWorker(cfg Config, a *api.Assignment, networks map[string]*api.NetworkRecord, known *api.TaskReport) *worker {
	w := &worker{cfg: cfg, id: a.TaskId, networks: networks, over: make(chan struct{}), log: cfg.Log.With("task", a.TaskId, "service", a.ServiceName)}
	w.intent.init(a, known)
	w.runningSince = runningSince(known)
	w.status = runningStatus{check: reason.Decode(known.GetReason()).Check, checkText: known.GetErr()}
	return w
}

// run lives from assignment to removal, or until the daemon ends.
func (w *worker) run(ctx context.Context) {
	defer w.disarm()
	if !w.state().Terminal() {
		for next := stage((*worker).accept); next != nil && ctx.Err() == nil; {
			next = next(w, ctx)
		}
	}
	close(w.over)
	if !w.await(ctx, w.removable) {
		return
	}
	if !w.retry(ctx, "remove container", w.removeContainer) {
		return
	}
	w.await(ctx, w.unassigned)
}

// accept finds out what a former daemon left of this task.
func (w *worker) accept(ctx context.Context) stage {
	w.report(api.TaskAccepted, "accepted", nil)
	control := func() (err error) {
		if w.ctl == nil {
			if w.ctl, err = w.cfg.Executor.Controller(w.assignment(), w.networks, w.cfg.Dependency); err != nil {
				w.ctl = nil
			}
		}
		return err
	}
	var found State
	err := w.attempt(ctx, func(ctx context.Context) error {
		err := control()
		if err != nil {
			return err
		}
		found, err = w.ctl.State(ctx)
		return err
	})
	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil && w.stopDue() && control() == nil: // no attempt is made when stopping is due already, and its container may run
		return (*worker).stop
	case err != nil && w.stopDue():
		if w.retry(ctx, "remove container", w.removeContainer) {
			w.report(api.TaskShutdown, "shutdown", nil)
		}
		return nil
	case err != nil:
		return w.fail(err)
	case found.Ended:
		return w.ended(found.Exit)
	case found.Running && !found.StopSignaledAt.IsZero():
		return w.resumeStop(ctx, found.StopSignaledAt)
	case found.Running && w.state() >= api.TaskRunning:
		w.report(api.TaskRunning, "started", nil)
		return (*worker).observe
	case found.Running:
		return (*worker).serve
	case w.state() >= api.TaskRunning: // a task is never started twice: it is replaced
		return w.fail(errLost)
	case w.stopDue() && !found.Created:
		w.report(api.TaskShutdown, "shutdown before it was started", nil)
		return nil
	}
	return (*worker).prepare
}

func (w *worker) prepare(ctx context.Context) stage {
	w.report(api.TaskPreparing, "preparing", nil)

	stopShowing := w.showActivity(ctx, api.TaskPreparing)
	err := w.attempt(ctx, w.patient(w.ctl.Prepare))
	stopShowing()

	switch {
	case ctx.Err() != nil:
		return nil
	case w.stopDue():
		return (*worker).stop
	case err != nil:
		return w.fail(fmt.Errorf("prepare task: %w", err))
	}
	return (*worker).hold
}

// hold waits with the prepared container until the managers want it to run.
func (w *worker) hold(ctx context.Context) stage {
	w.report(api.TaskReady, "prepared", nil)
	if err := w.step(ctx, w.mayStart); ctx.Err() != nil {
		return nil
	} else if err != nil || w.stopDue() {
		return (*worker).stop
	}
	return (*worker).start
}

func (w *worker) start(ctx context.Context) stage {
	w.report(api.TaskStarting, "starting", nil)
	err := w.step(ctx, w.patient(w.ctl.Start))
	switch {
	case ctx.Err() != nil:
		return nil
	case w.stopDue():
		return (*worker).stop
	case err != nil:
		return w.fail(fmt.Errorf("start task: %w", err))
	}
	return (*worker).serve
}

// serve waits until the container can be given traffic.
func (w *worker) serve(ctx context.Context) stage {
	w.report(api.TaskStarting, "starting", nil)

	stopShowing := w.showActivity(ctx, api.TaskStarting)
	var note string
	err := w.step(ctx, func(ctx context.Context) (err error) {
		for {
			note, err = w.ctl.Ready(ctx)
			u, ok := errors.AsType[Unreachable](err)
			if !ok || u.Final {
				return err
			}
			w.report(api.TaskStarting, messageUnreachable, reason.RouteUnreachable.About(u.AwaitedPort).Mark(err))
		}
	})
	stopShowing()

	switch {
	case ctx.Err() != nil:
		return nil
	case w.stopDue():
		return (*worker).stop
	case err != nil:
		return w.unready(ctx, err)
	}
	if st, err := w.ctl.State(ctx); err == nil && st.Ended { // called running for a moment, it would get requests
		return w.ended(st.Exit)
	}
	if note != "" { // clients show the error of a task that runs, too, and no message
		w.report(api.TaskRunning, "started: "+note, reason.NotListening.Mark(errors.New(note)))
	} else {
		w.report(api.TaskRunning, "started", nil)
	}
	return (*worker).observe
}

// unready ends a task that never could serve: its own exit tells more than the failed wait, if it had one.
func (w *worker) unready(ctx context.Context, cause error) stage {
	if st, err := w.ctl.State(ctx); err == nil && st.Ended {
		return w.ended(st.Exit)
	}
	if !w.retry(ctx, "stop container that did not become ready", w.ctl.Shutdown) {
		return nil
	}
	if errors.As(cause, new(Unreachable)) {
		w.report(api.TaskFailed, messageUnreachable, reason.RouteUnreachable.Mark(cause))
		return nil
	}
	return w.fail(fmt.Errorf("wait until ready: %w", cause))
}

// observe waits for the container's end, or for the moment to stop it.
func (w *worker) observe(ctx context.Context) stage {
	for tries := 0; ; tries++ {
		var exit Exit
		err := w.step(ctx, func(ctx context.Context) (err error) {
			exit, err = w.waitAndConfirm(ctx)
			return err
		})
		change, checkChanged := errors.AsType[CheckChange](err)
		if checkChanged {
			w.checkChanged(change)
		}
		cause, givenUp := w.giveUpDue()
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			return w.ended(exit)
		case givenUp:
			return w.sick(cause)
		case w.stopDue():
			return (*worker).drain
		case checkChanged:
			continue
		case errors.Is(err, context.Canceled): // the order to end it was taken back at the last moment
			continue
		}
		if n, ok := errors.AsType[Notice](err); ok {
			w.report(api.TaskRunning, "started", n.Code.Mark(err))
			continue
		}
		if errors.As(err, new(Unreachable)) {
			w.report(api.TaskRunning, messageUnreachable, reason.RouteUnreachable.Mark(err))
			continue
		}
		// The container's state is not known: that is no reason to end it.
		w.log.Warn("wait for container", "err", err)
		w.report(api.TaskRunning, "started; its state cannot be observed", err)
		_ = w.step(ctx, func(ctx context.Context) error { return backoff.Sleep(ctx, retryPause(tries)) }) // its end is looked at above
	}
}

// drain lets the clients end that the task still has: no new ones are sent to it any more.
func (w *worker) drain(ctx context.Context) stage {
	w.noteEarlierOOMKills()

	limit, all := w.drainTime()
	if err := w.ctl.Quiet(ctx, limit, all); err != nil && ctx.Err() == nil {
		w.log.Warn("cannot check the task's connections; stopping it", "err", err)
	}
	if ctx.Err() != nil {
		return nil
	}
	return (*worker).stop
}

// sick ends a container that runs but was given up: as soon as no new clients are sent to it, without a wait for those that it has.
func (w *worker) sick(cause Exit) stage {
	return func(w *worker, ctx context.Context) stage {
		w.unhealthySince = time.Now()
		if w.inRotation() {
			w.report(api.TaskRunning, messageLeaving, reason.Leaving.Mark(errors.New(cause.Err)))
			bounded, cancel := context.WithTimeout(ctx, sickBound)
			if w.await(bounded, w.outOfRotation) {
				_ = backoff.Sleep(bounded, drainMargin) // its end is looked at below
			}
			cancel()
		}
		return w.stopSick(ctx, cause)
	}
}

// stopSick ends a container that was given up, and fails its task whatever the exit code is.
func (w *worker) stopSick(ctx context.Context, cause Exit) stage {
	if !w.retry(ctx, "stop unhealthy container", w.ctl.Shutdown) {
		return nil
	}

	exit := Exit{Code: 1}
	if st, err := w.ctl.State(ctx); err == nil && st.Ended && st.Exit.Code != 0 {
		exit = st.Exit
	}
	exit.Err, exit.Sick = cause.Err, cause.Sick
	exit.Cause = "" // the stop above was for the app's own failure
	return w.ended(exit)
}

// stop ends the container, whatever was done of it.
func (w *worker) stop(ctx context.Context) stage {
	w.noteEarlierOOMKills()

	var last Exit
	ok := w.retry(ctx, "stop container", func(ctx context.Context) error {
		if err := w.ctl.Shutdown(ctx); err != nil {
			return err
		}
		if st, err := w.ctl.State(ctx); err == nil && st.Ended {
			last = st.Exit
		}
		return nil
	})
	if !ok {
		return nil
	}
	if w.removable() { // addresses are free once the report is logged: the namespace must be gone by then
		if err := w.ctl.Remove(ctx); err != nil {
			w.log.Warn("remove container", "err", err)
		}
	}
	w.reportShutdown(last)
	return nil
}

// ended reports a process that ended by itself, or was found ended.
func (w *worker) ended(exit Exit) stage {
	switch {
	case w.stopWanted():
		w.reportShutdown(exit)
	case exit.Code == 0 && exit.Err == "":
		w.reportExit(api.TaskComplete, "finished", nil, exit)
	default:
		why := reason.Reason{Code: exitCode(exit), Cause: exit.Cause}
		if exit.Shortage != nil && why.Code == reason.OutOfMemory {
			why.Node = exit.Shortage.Hostname
		}
		w.reportExit(api.TaskFailed, "failed", why.Mark(exitError(exit)), exit)
	}
	return nil
}

// fail ends a task that could not be brought to run.
func (w *worker) fail(err error) stage {
	if _, ok := errors.AsType[Fatal](err); ok && w.state() <= api.TaskPreparing {
		w.report(api.TaskRejected, "rejected", err)
		return nil
	}
	w.report(api.TaskFailed, "failed", err)
	return nil
}

func exitCode(exit Exit) reason.Code {
	switch {
	case exit.Sick != "":
		return exit.Sick
	case exit.Code <= 0:
		return reason.Other
	case exit.OOM:
		return reason.OutOfMemory
	}
	return reason.Exited
}

// exitError is docker's text of a failed task, with the reason when one is known.
func exitError(exit Exit) error {
	switch {
	case exit.Code < 0 && exit.Err != "":
		return fmt.Errorf("task: exit status unknown: %s", exit.Err)
	case exit.Code < 0:
		return errors.New("task: exit status unknown")
	case exit.Code == 0:
		return fmt.Errorf("task: %s", exit.Err)
	case exit.Shortage != nil:
		return fmt.Errorf("task: non-zero exit (%d): out of memory: %s", exit.Code, exit.Shortage)
	case exit.OOM:
		return fmt.Errorf("task: non-zero exit (%d): out of memory: its limit is too low for what it does", exit.Code)
	case exit.Err != "":
		return fmt.Errorf("task: non-zero exit (%d): %s", exit.Code, exit.Err)
	}
	return fmt.Errorf("task: non-zero exit (%d)", exit.Code)
}

// attempt repeats f until it succeeds, is fatal, stopping is due, or the bound is over; meanwhile the task's error tells why.
func (w *worker) attempt(ctx context.Context, f func(context.Context) error) error {
	deadline := time.Now().Add(prepareBound)
	for tries := 0; ; tries++ {
		err := w.step(ctx, f)
		if _, isFatal := errors.AsType[Fatal](err); err == nil || isFatal || w.stopDue() || ctx.Err() != nil {
			return err
		}
		delay := retryPause(tries)
		if time.Now().Add(delay).After(deadline) {
			return fmt.Errorf("gave up retrying: %w", err)
		}
		w.log.Warn("task is delayed", "err", err, "retry", delay)
		w.report(w.state(), "retrying", err)
		if err := w.step(ctx, func(ctx context.Context) error { return backoff.Sleep(ctx, delay) }); err != nil {
			return err
		}
	}
}

// retry repeats what must succeed in the end (stopping, removing) until the daemon ends.
func (w *worker) retry(ctx context.Context, what string, f func(context.Context) error) bool {
	for tries := 0; ; tries++ {
		err := f(ctx)
		if err == nil {
			return true
		}
		if ctx.Err() != nil {
			return false
		}
		w.log.Error(what, "err", err)
		if !w.state().Terminal() {
			w.report(w.state(), "retrying", fmt.Errorf("%s: %w", what, err))
		}
		if backoff.Sleep(ctx, retryPause(tries)) != nil {
			return false
		}
	}
}

func (w *worker) removeContainer(ctx context.Context) error {
	if w.ctl != nil {
		return w.ctl.Remove(ctx)
	}
	return w.cfg.Executor.RemoveTask(ctx, w.id)
}

// report publishes a state, unless a later one was reached before (after a restart of the daemon).
func (w *worker) report(state api.TaskState, message string, err error) {
	w.status.message = message
	w.status.notice = err

	// Clients show the time as that of the start, so news of a task that goes on running, such as a pause, does not move it.
	r := w.newReport(state, message, err)
	if last := w.latest(); state == api.TaskRunning && last.GetState() == r.State {
		r.Time = cmp.Or(last.Time, r.Time)
	}
	w.publish(r)
}

func (w *worker) reportExit(state api.TaskState, message string, err error, exit Exit) {
	r := w.newReport(state, message, err)
	r.ExitCode = int32(exit.Code)
	if state != api.TaskShutdown { // the time that a task took to stop proves nothing
		r.Ran = w.ranUntil(exit)
	}
	if state == api.TaskComplete && exit.Cause != "" { // many programs exit with 0 when they are stopped
		r.Reason = reason.Reason{Code: reason.Exited, Cause: exit.Cause}.Encode()
	}
	if !exit.At.IsZero() {
		r.Time = exit.At.UnixNano()
	}
	w.publish(r)
}

func (w *worker) newReport(state api.TaskState, message string, err error) *api.TaskReport {
	if state == api.TaskShutdown && w.retired() {
		state, message, err = api.TaskFailed, "failed", errRetired
	}
	r := &api.TaskReport{TaskId: w.id, State: uint32(state), Time: time.Now().UnixNano(), Message: message, NodeId: w.assignment().NodeId}
	if err != nil && err.Error() != "" {
		r.Err = err.Error()
		r.Reason = cmp.Or(reason.Of(err), reason.Reason{Code: reason.Other}).Encode()
	}
	w.status.addCheck(r)
	if w.ctl != nil {
		info := w.ctl.Info()
		r.ContainerId, r.Pid, r.Ports = info.ContainerID, int32(info.Pid), info.Ports
	}
	return r
}

func (w *worker) publish(r *api.TaskReport) {
	w.publishing.Lock()
	defer w.publishing.Unlock()
	w.publishLocked(r)
}

func (w *worker) publishLocked(r *api.TaskReport) {
	r.Ran = max(r.Ran, w.latest().GetRan())
	if w.remember(r) {
		w.cfg.Report(r)
	}
}

// retryPause has a jitter, so that tasks of one service do not retry in step.
func retryPause(tries int) time.Duration {
	return backoff.Doubling{First: backoffMin, Max: backoffMax, Jitter: 0.25}.At(tries)
}
