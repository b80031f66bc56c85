// This file finds out on which of their published and exposed ports tasks listen. The leader passes that on to new tasks of the same service.

package tasks

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/record"
	"skein/agent/task"
	"skein/manager/api"
	"skein/overlay/diag"
	"skein/runtime/backoff"
)

// The kernel announces no new listener, so a task is looked at until all its ports are open. Many never open one that their image exposes.
const (
	watchPause   = time.Second      // between looks at a young task
	watchYoung   = 10 * time.Second // after that the pause is a third of the task's age
	watchAtLeast = 5 * time.Minute  // the first look after this age is the last
)

// listenerIndex has the findings for all tasks of this node. Its zero value is ready.
type listenerIndex struct {
	mu      sync.Mutex
	tasks   task.Listeners
	changed broadcast
}

// Listeners implements task.ListenerSource.
func (x *Executor) Listeners() (task.Listeners, <-chan struct{}) {
	x.listeners.mu.Lock()
	defer x.listeners.mu.Unlock()
	return x.listeners.tasks, x.listeners.changed.next()
}

// add records open ports of a task, and returns all that it has opened so far. None is taken back, because a server that shuts down
// closes the very ports that its successor has to open.
func (l *listenerIndex) add(taskID string, open []uint32) []uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()

	before := l.tasks.Get(taskID).GetPorts()
	ports := slices.Concat(before, open)
	slices.Sort(ports)
	ports = slices.Compact(ports)
	ports = ports[:min(len(ports), api.MaxListenerPorts)]

	if !slices.Equal(ports, before) {
		l.tasks = l.tasks.With(taskID, &api.TaskListeners{TaskId: taskID, Ports: ports})
		l.changed.wake()
	}
	return ports
}

func (l *listenerIndex) portsOf(taskID string) []uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tasks.Get(taskID).GetPorts()
}

func (l *listenerIndex) forget(taskID string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tasks = l.tasks.Without(taskID)
}

// declaredPorts returns the TCP ports that a task publishes, or that its file or its image exposes.
func (t *controller) declaredPorts(r record.Container) map[uint32]bool {
	if t.onHost() {
		return nil // its listeners cannot be told from those of other programs
	}

	ports := map[uint32]bool{}
	for _, p := range t.a.Ports {
		if p.Protocol == "tcp" {
			ports[p.Target] = true
		}
	}
	for p := range r.Config.ExposedPorts {
		if p.Proto() == network.TCP {
			ports[uint32(p.Num())] = true
		}
	}
	return ports
}

// noteListeners records the declared ports that are open beyond loopback, and returns all that have been so far.
func (t *controller) noteListeners(declared map[uint32]bool, listeners []diag.Socket) []uint32 {
	var open []uint32
	for _, s := range listeners {
		number := uint32(s.Local.Port())
		if declared[number] && !s.Local.Addr().IsLoopback() {
			open = append(open, number)
		}
	}
	return t.listeners.add(t.a.TaskId, open)
}

// watchListeners looks at a task's sockets in the background, until nothing is left to find or stop is called.
func (t *controller) watchListeners(ctx context.Context, c Container) (stop func()) {
	r, _, _ := c.Watch()
	declared := t.declaredPorts(r)
	if len(t.listeners.portsOf(t.a.TaskId)) == len(declared) {
		return func() {}
	}

	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { t.pollListeners(ctx, c, declared) })
	return func() {
		cancel()
		watching.Wait()
	}
}

func (t *controller) pollListeners(ctx context.Context, c Container, declared map[uint32]bool) {
	for {
		r, removed, _ := c.Watch()
		if removed || !r.State.Active() {
			return
		}

		listeners, _ := t.reach.listeners(r.State.Pid) // a process that has just ended has none
		open := t.noteListeners(declared, listeners)
		age := time.Since(r.State.StartedAt)
		if len(open) == len(declared) || age >= watchAtLeast {
			return
		}

		isMissing := func(port uint32) bool { return declared[port] && !slices.Contains(open, port) }
		pause := watchPause
		if age < api.MaxPortHold && slices.ContainsFunc(t.a.ServiceListens, isMissing) {
			pause = readyPollMax // connections may be waiting for this
		} else if age >= watchYoung {
			pause = age / 3
		}
		if backoff.Sleep(ctx, pause) != nil {
			return
		}
	}
}
