// This file finds out on which TCP ports tasks listen. The leader passes that on to new tasks of the same service.

package tasks

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/record"
	"skein/agent/task"
	"skein/manager/api"
	"skein/manager/api/ephemeral"
	"skein/overlay/diag"
	"skein/runtime/backoff"
)

// The kernel announces no new listener, so a task is looked at until all its ports are open. Many never open one that their image exposes.
const (
	watchPause   = time.Second      // between looks at a young task
	watchYoung   = 10 * time.Second // after that the pause is a third of the task's age
	watchAtLeast = 5 * time.Minute  // the first look after this age is the last, unless the task listens beside its targets
	watchLater   = time.Minute      // between further looks at such a task

	// pausePerWatchedTask bounds what workers cost, which never listen: together, a node's older tasks get four looks a second.
	pausePerWatchedTask = 250 * time.Millisecond
)

// listenerIndex has the findings for all tasks of this node. Its zero value is ready.
type listenerIndex struct {
	mu      sync.Mutex
	tasks   task.Listeners
	changed broadcast

	watched atomic.Int64 // tasks in pollListeners
}

// Listeners implements task.ListenerSource.
func (x *Executor) Listeners() (task.Listeners, <-chan struct{}) {
	x.listeners.mu.Lock()
	defer x.listeners.mu.Unlock()
	return x.listeners.tasks, x.listeners.changed.next()
}

// add records open ports of a task, and returns the declared ones that it has opened so far. None is taken back, because a server that
// shuts down closes the very ports that its successor has to open.
func (l *listenerIndex) add(taskID string, declared, undeclared, others []uint32) []uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()

	before := l.tasks.Get(taskID)
	declared = mergePorts(before.GetPorts(), declared)
	undeclared = mergePorts(before.GetUndeclaredPorts(), undeclared)
	others = mergePorts(before.GetOtherPorts(), others)

	isKnown := slices.Equal(declared, before.GetPorts()) && slices.Equal(undeclared, before.GetUndeclaredPorts()) &&
		slices.Equal(others, before.GetOtherPorts())
	if !isKnown {
		l.tasks = l.tasks.With(taskID, &api.TaskListeners{TaskId: taskID, Ports: declared, UndeclaredPorts: undeclared, OtherPorts: others})
		l.changed.wake()
	}
	return declared
}

func mergePorts(a, b []uint32) []uint32 {
	ports := slices.Concat(a, b)
	slices.Sort(ports)
	ports = slices.Compact(ports)
	return ports[:min(len(ports), api.MaxListenerPorts)]
}

// reportEvenIfEmpty has the leader told of a task that may listen nowhere.
func (l *listenerIndex) reportEvenIfEmpty(taskID string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.tasks.Get(taskID) == nil {
		l.tasks = l.tasks.With(taskID, &api.TaskListeners{TaskId: taskID})
		l.changed.wake()
	}
}

func (l *listenerIndex) of(taskID string) *api.TaskListeners {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tasks.Get(taskID)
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

// goesByAnyListener reports whether a task may be behind a VIP, with neither a health check nor a route to say when it is ready.
func (t *controller) goesByAnyListener(r record.Container) bool {
	return len(t.a.Attachments) > 0 && !t.onHost() && r.HealthCheck() == nil && !t.a.Routed
}

// isFixedListener reports whether clients elsewhere can know a listener's port, and reach it.
func isFixedListener(s diag.Socket) bool {
	return !s.Local.Addr().IsLoopback() && !ephemeral.Includes(uint32(s.Local.Port()))
}

// noteListeners records the open ports, and returns the declared ones that have been open beyond loopback so far.
func (t *controller) noteListeners(r record.Container, declared map[uint32]bool, listeners []diag.Socket) []uint32 {
	var open, undeclared, others []uint32
	for _, s := range listeners {
		number := uint32(s.Local.Port())
		switch {
		case declared[number] && !s.Local.Addr().IsLoopback():
			open = append(open, number)
		case isFixedListener(s) && t.goesByAnyListener(r):
			undeclared = append(undeclared, number)
		case isFixedListener(s) && len(t.a.Ports) > 0 && !t.onHost():
			others = append(others, number)
		case declared[number] && t.publishesTCP(number): // It is open on loopback, which clients cannot reach.
			others = append(others, number)
		}
	}
	return t.listeners.add(t.a.TaskId, open, undeclared, others)
}

func (t *controller) publishesTCP(target uint32) bool {
	return slices.ContainsFunc(t.a.Ports, func(p *api.PortConfig) bool { return p.Protocol == "tcp" && p.Target == target })
}

// listensBesideTargets reports whether a task has opened some port, but none of its published TCP targets. "skein status" says so until a
// look finds one.
func (t *controller) listensBesideTargets() bool {
	found := t.listeners.of(t.a.TaskId)
	isTCP := func(p *api.PortConfig) bool { return p.Protocol == "tcp" }
	isOpen := func(p *api.PortConfig) bool { return isTCP(p) && slices.Contains(found.GetPorts(), p.Target) }

	listens := len(found.GetPorts())+len(found.GetUndeclaredPorts())+len(found.GetOtherPorts()) > 0
	return listens && slices.ContainsFunc(t.a.Ports, isTCP) && !slices.ContainsFunc(t.a.Ports, isOpen)
}

// foundAllListeners reports whether further looks are of no use. One listener is enough to tell a server from a worker.
func (t *controller) foundAllListeners(r record.Container, declared map[uint32]bool) bool {
	found := t.listeners.of(t.a.TaskId)
	if len(declared) == 0 && t.goesByAnyListener(r) {
		return len(found.GetUndeclaredPorts()) > 0
	}
	return len(found.GetPorts()) == len(declared)
}

// watchListeners looks at a task's sockets in the background, until nothing is left to find or stop is called.
func (t *controller) watchListeners(ctx context.Context, c Container) (stop func()) {
	r, _, _ := c.Watch()
	declared := t.declaredPorts(r)
	if t.foundAllListeners(r, declared) {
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
	t.listeners.watched.Add(1)
	defer t.listeners.watched.Add(-1)

	for {
		r, removed, _ := c.Watch()
		if removed || !r.State.Active() {
			return
		}

		listeners, _ := t.reach.listeners(r.State.Pid) // a process that has just ended has none
		open := t.noteListeners(r, declared, listeners)
		if len(t.a.Ports) > 0 { // Without a report the leader takes the task's targets to be right.
			t.listeners.reportEvenIfEmpty(t.a.TaskId)
		}

		age := time.Since(r.State.StartedAt)
		if t.foundAllListeners(r, declared) || age >= watchAtLeast && !t.listensBesideTargets() {
			return
		}

		isMissing := func(port uint32) bool { return declared[port] && !slices.Contains(open, port) }
		pause := pauseBetweenLooks(age, len(declared) > 0, t.listeners.watched.Load())
		if age < api.MaxPortHold && slices.ContainsFunc(t.a.ServiceListens, isMissing) {
			pause = readyPollMax // connections may be waiting for this
		}
		if backoff.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// pauseBetweenLooks takes the number of tasks that the node watches. Only tasks that declare no port make way for those.
func pauseBetweenLooks(age time.Duration, declaresPorts bool, watched int64) time.Duration {
	switch {
	case age < watchYoung:
		return watchPause
	case declaresPorts && age >= watchAtLeast:
		return watchLater
	case declaresPorts:
		return age / 3
	}
	return max(age/3, time.Duration(watched)*pausePerWatchedTask)
}
