package task

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/runtime/reason"
)

// errRetired is the failure of a task that the managers still want. Its own exit code of 0 would pass for the end of its work.
var errRetired = endedByNode.Mark(errors.New("task: its node was shut down"))

// dependantsWait bounds how long after the start of a shutdown a task still waits for those that depend on it. It is a small part of
// the time that the daemon asks of systemd, so a database gets its own grace period afterwards.
const dependantsWait = time.Minute

// Retire is for a machine that shuts down. Its tasks leave rotation, finish with their clients and stop, as they do when the managers want that.
// A task stays in rotation until those on this node that depend on it have ended.
// Those that stay are left alone, and no new one starts. It returns when they have ended, or ctx has.
func (m *Manager) Retire(ctx context.Context, stays func(*api.Assignment) bool) {
	m.mu.Lock()
	m.retiring = true
	var leaving []*worker
	dependants := map[string][]*worker{} // by the name of the service that they depend on
	for id := range m.cancels {
		w := m.workers[id]
		if stays(w.assignment()) {
			continue
		}
		leaving = append(leaving, w)
		for _, service := range w.assignment().DependsOn {
			dependants[service] = append(dependants[service], w)
		}
	}
	m.mu.Unlock()

	ordered, cancel := context.WithTimeout(ctx, dependantsWait)
	defer cancel()
	var turns sync.WaitGroup
	for _, w := range leaving {
		turns.Go(func() {
			if w.state() == api.TaskRunning { // Any other serves nobody, and must not start now.
				awaitEnds(ordered, dependants[w.assignment().ServiceName])
			}
			w.retire()
		})
	}
	turns.Wait()
	awaitEnds(ctx, leaving)
}

func awaitEnds(ctx context.Context, workers []*worker) {
	for _, w := range workers {
		select {
		case <-w.over:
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
		r.Time, r.Message, r.Err, r.Reason = time.Now().UnixNano(), messageLeaving, "its node shuts down", reason.Reason{Code: reason.Leaving}.Encode()
		w.publish(r)
	}
}

// retired reports whether only the machine's shutdown stops the task.
func (i *intent) retired() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.retiring && !i.dismissedLocked()
}
