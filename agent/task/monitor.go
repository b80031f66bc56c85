// This file tells the managers how long a task has run. They call a version good only after its node has said that a task outlived the
// monitor time, because a leader that hears nothing cannot know whether the task still runs.

package task

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/runtime/reason"
)

// runningSince returns when a task became RUNNING at the latest, given the last report of a former daemon. It is zero if that is unknown.
func runningSince(known *api.TaskReport) time.Time {
	if api.TaskState(known.GetState()) != api.TaskRunning {
		return time.Time{}
	}
	// The result is derived from now so that it has a monotonic reading, and is not in the future if the clock was set back.
	now := time.Now()
	elapsed := max(now.Sub(time.Unix(0, known.Time)), time.Duration(known.Ran))
	return now.Add(-elapsed)
}

// waitAndConfirm is Controller.Wait. Meanwhile it reports each monitor time that the task outlives.
func (w *worker) waitAndConfirm(ctx context.Context) (Exit, error) {
	if w.runningSince.IsZero() {
		w.runningSince = time.Now()
	}
	confirmCtx, cancel := context.WithCancel(ctx)
	var confirming sync.WaitGroup
	confirming.Go(func() { w.confirmMonitors(confirmCtx) })
	exit, err := w.ctl.Wait(ctx)
	cancel()
	confirming.Wait()
	return exit, err
}

func (w *worker) confirmMonitors(ctx context.Context) {
	// A task that already runs gets its monitors when the cluster reaches the feature level for them.
	if !w.await(ctx, w.monitored) {
		return
	}
	for _, period := range w.assignment().Monitors {
		if period <= w.latest().GetRan() {
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Duration(period) - time.Since(w.runningSince)):
		}
		if !w.ctl.Alive() {
			return
		}
		w.confirm(period)
	}
}

func (w *worker) monitored() bool { return len(w.assignment().Monitors) > 0 }

// confirm repeats the last report with a longer running time. Its timestamp stays, since clients show it as the time of the start.
func (w *worker) confirm(period int64) {
	w.publishing.Lock()
	defer w.publishing.Unlock()
	report := proto.CloneOf(w.latest())
	if report == nil {
		return
	}
	report.Ran = period
	w.publishLocked(report)
}

// ranUntil returns TaskReport.Ran for a task that has ended.
func (w *worker) ranUntil(exit Exit) int64 {
	// The end of a task that was lost with its machine is dated after the reboot, so only what was confirmed before counts.
	if !w.monitored() || w.runningSince.IsZero() || exit.Cause == reason.ByNode {
		return 0
	}
	ran := time.Since(w.runningSince)
	if !exit.At.IsZero() {
		ran -= max(0, time.Since(exit.At))
	}
	if !w.unhealthySince.IsZero() { // it failed then, however long it took to stop
		ran = w.unhealthySince.Sub(w.runningSince)
	}
	return max(1, int64(ran)) // 0 would mean that it was not measured
}
