// This file decides when a running task that fails its health check is ended. A node cannot see whether the task is broken or something
// that all replicas share, so it reports how the check goes and the leader answers with an api.UnhealthyOrder. The node keeps all the
// timers, because only it knows a check that comes with the image.

package task

import (
	"cmp"
	"slices"
	"time"

	"skein/manager/api"
	"skein/runtime/reason"
)

const (
	// reportMargin is the time for a sibling's report to reach the leader, and for the changed order to arrive here.
	reportMargin = 2 * time.Second
	// settleTime is the least time that a new leader gets to hear from all nodes, and a kept task to recover after its siblings.
	settleTime = 10 * time.Second
)

// CheckChange is an error of Controller.Wait: the health check of a container that goes on running has a new state.
type CheckChange struct {
	State reason.Check
	Code  reason.Code // how the last probe has failed
	Text  string      // its details
	// Interval is the pause between two probes, and AllRetries how long the check takes to give a container up.
	Interval, AllRetries time.Duration
}

func (c CheckChange) Error() string { return c.Text }

// checkFailure is what is known of a health check since it last passed. It is zero while it passes.
type checkFailure struct {
	CheckChange
	since    time.Time // of the first failed probe
	unproven bool      // the task was given up within its monitor time, which has to fail its version
	kept     bool      // the leader has kept the task in service
	endOrder time.Time // since when the order has been END_UNLESS_WELL
}

func (f *checkFailure) noteOrder(order api.UnhealthyOrder) {
	if f.State == reason.CheckPassing {
		return
	}
	if order == api.UnhealthyOrder_KEEP_SERVING {
		f.kept = true
	}
	if order != api.UnhealthyOrder_END_UNLESS_WELL {
		f.endOrder = time.Time{}
	} else if f.endOrder.IsZero() {
		f.endOrder = time.Now()
	}
}

func (i *intent) noteCheck(change CheckChange, ran time.Duration) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if change.State == reason.CheckPassing {
		i.failure = checkFailure{}
		return
	}
	i.failure.CheckChange = change
	if i.failure.since.IsZero() {
		i.failure.since = time.Now()
	}
	i.failure.unproven = len(i.a.Monitors) > 0 && int64(ran) < slices.Max(i.a.Monitors)
	i.failure.noteOrder(i.a.IfUnhealthy)
}

// giveUpAtLocked returns when the task is to be ended for its health check, or the zero time if it stays.
func (i *intent) giveUpAtLocked() time.Time {
	f := &i.failure
	switch {
	case f.State != reason.CheckUnhealthy:
		return time.Time{}
	case f.unproven || i.a.IfUnhealthy == api.UnhealthyOrder_END_AT_ONCE:
		return f.since
	case f.endOrder.IsZero() || !i.session: // without a leader, nothing would replace it
		return time.Time{}
	}
	// The checks of replicas are out of phase. If they share the cause, each has failed once within an interval of this one's first
	// failure. With three retries or more, that time is usually over already.
	waits := []time.Time{f.since.Add(f.Interval + reportMargin), i.sessionAt.Add(settleTime)}
	if f.kept {
		// They also recover out of phase, so the last one gets all its retries again.
		waits = append(waits, f.endOrder.Add(max(f.AllRetries+reportMargin, settleTime)))
	}
	return slices.MaxFunc(waits, time.Time.Compare)
}

// giveUpDue reports whether the task is to be ended for its health check now, and with which cause.
func (i *intent) giveUpDue() (cause Exit, due bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	at := i.giveUpAtLocked()
	return Exit{Sick: i.failure.Code, Err: i.failure.Text}, !at.IsZero() && !at.After(time.Now())
}

// runningStatus has the parts of a running task's report that change independently of each other.
type runningStatus struct {
	message   string
	notice    error
	check     reason.Check
	checkText string
}

// checkChanged takes note of a change, and tells a leader that wants to know.
func (w *worker) checkChanged(change CheckChange) {
	w.noteCheck(change, time.Since(w.runningSince))
	if _, due := w.giveUpDue(); due || change.State == w.status.check {
		return
	}
	if w.retired() {
		return // a further report would put it back into rotation
	}
	if change.State == reason.CheckFailing {
		unasked := w.assignment().IfUnhealthy == api.UnhealthyOrder_END_AT_ONCE
		// A new daemon counts the retries from the start, but the task is unhealthy until a probe passes.
		if unasked || w.status.check == reason.CheckUnhealthy {
			return
		}
	}
	w.status.check = change.State
	w.status.checkText = change.Text
	w.report(api.TaskRunning, w.status.message, w.status.notice)
}

// addCheck adds a failing health check to the report of a task that is in service. Another error of the task keeps its place.
func (s runningStatus) addCheck(report *api.TaskReport) {
	why := reason.Decode(report.Reason)
	if s.check == reason.CheckPassing || api.TaskState(report.State) != api.TaskRunning || why.Code == reason.Leaving {
		return
	}
	why.Code = cmp.Or(why.Code, reason.CheckFails)
	why.Check = s.check
	report.Reason = why.Encode()
	report.Message += "; health check: " + string(s.check)
	if s.check == reason.CheckUnhealthy {
		report.Err = cmp.Or(report.Err, s.checkText)
	}
}
