package task

import (
	"cmp"
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/runtime/backoff"
)

// activityInterval is how often a slow start is described. A quicker one costs no report.
const activityInterval = 2 * time.Second

// showActivity keeps the controller's activity in the task's status message until stop is called.
func (w *worker) showActivity(ctx context.Context, state api.TaskState) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var polling sync.WaitGroup
	polling.Go(func() {
		for backoff.Sleep(ctx, activityInterval) == nil {
			w.publishActivity(state, w.ctl.Activity())
		}
	})

	return func() {
		cancel()
		polling.Wait()
	}
}

// publishActivity repeats the last report with another message. Its time stays, since that says how long the state has lasted.
func (w *worker) publishActivity(state api.TaskState, activity string) {
	w.publishing.Lock()
	defer w.publishing.Unlock()

	// The leader keeps these reports in memory, but would write one with an error to the Raft log.
	last := w.latest()
	if api.TaskState(last.GetState()) != state || last.GetErr() != "" {
		return
	}

	report := proto.CloneOf(last)
	report.Message = cmp.Or(activity, state.String())
	w.publishLocked(report)
}
