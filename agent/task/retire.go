package task

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/runtime/reason"
	"skein/runtime/reason/older"
)

// errRetired is the failure of a task that the managers still want. Its own exit code of 0 would pass for the end of its work.
var errRetired = endedByNode.Mark(errors.New("task: its node was shut down"))

// Retire is for a machine that shuts down. Its tasks leave rotation, finish with their clients and stop, as they do when the managers want that.
// Those that stay are left alone, and no new one starts. It returns when they have ended, or ctx has.
func (m *Manager) Retire(ctx context.Context, stays func(*api.Assignment) bool) {
	m.mu.Lock()
	m.retiring = true
	var ends []chan struct{}
	for id := range m.cancels {
		if w := m.workers[id]; !stays(w.assignment()) {
			w.retire()
			ends = append(ends, w.over)
		}
	}
	m.mu.Unlock()
	for _, over := range ends {
		select {
		case <-over:
		case <-ctx.Done():
		}
	}
}

func (w *worker) retire() {
	w.mu.Lock()
	last, serves := w.last, w.inRotationLocked() && !w.dismissedLocked()
	w.retiring = true
	w.noteLocked()
	w.pokeLocked()
	w.mu.Unlock()
	if serves && last != nil {
		r := proto.CloneOf(last)
		r.Time, r.Message, r.Err, r.Reason = time.Now().UnixNano(), older.MessageLeaving, "its node shuts down", reason.Reason{Code: reason.Leaving}.Encode()
		w.publish(r)
	}
}

// retired reports whether only the machine's shutdown stops the task.
func (i *intent) retired() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.retiring && !i.dismissedLocked()
}
