package agent

import (
	"context"

	"skein/agent/task"
	"skein/manager/api"
	"skein/runtime/backoff"
)

// tellListeners gives out where this node's tasks listen: all of them first, and then what changes. It returns when ctx ends, with the session.
func (a *Agent) tellListeners(ctx context.Context, out chan<- *api.ListenerBatch) {
	source, ok := a.cfg.Executor.(task.ListenerSource)
	if !ok {
		// A new leader would otherwise hold tasks back while it waits for this node's first report.
		select {
		case out <- &api.ListenerBatch{}:
		case <-ctx.Done():
		}
		return
	}

	var told task.Listeners
	first := true // sent even if it is empty: the leader learns from it that this node reports listeners
	for {
		now, changed := source.Listeners()
		var news []*api.TaskListeners
		for c := range now.Since(told) {
			if c.New != nil { // the leader forgets an ended task by itself
				news = append(news, c.New)
			}
		}
		told = now

		for first || len(news) > 0 {
			size := min(len(news), api.MaxStatusReports)
			select {
			case out <- &api.ListenerBatch{Tasks: news[:size]}:
			case <-ctx.Done():
				return
			}
			news = news[size:]
			first = false
		}

		if backoff.Sleep(ctx, statusEvery) != nil { // so that a busy node sends batches
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
