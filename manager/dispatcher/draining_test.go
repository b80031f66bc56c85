package dispatcher_test

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/dispatcher"
	"skein/manager/store"
	"skein/runtime/reason"
)

// endpointIn waits until a table tells a state of an endpoint, and returns the table's version.
func endpointIn(p *peer, state, task string) uint64 {
	return until(p, state, func(m *api.ManagerMessage) (uint64, bool) {
		for _, e := range m.GetTable().GetEndpoints() {
			if e.TaskId == task && e.State == state {
				return m.GetTable().Version, true
			}
		}
		return 0, false
	})
}

// assignment waits for a task's assignment that f takes.
func assignment(p *peer, task string, f func(*api.Assignment) bool) *api.Assignment {
	return until(p, "assignment", func(m *api.ManagerMessage) (*api.Assignment, bool) {
		for _, a := range m.GetAssignments().GetSet() {
			if a.TaskId == task && f(a) {
				return a, true
			}
		}
		return nil, false
	})
}

// relabel gives a service other labels, which touches no task.
func (l *lab) relabel(service string, labels map[string]string) {
	l.t.Helper()
	var spec swarm.ServiceSpec
	l.store.View(func(tx store.ReadTx) { spec = *tx.Service(id(service)).Spec })
	spec.Labels = labels
	b, err := json.Marshal(spec)
	if err != nil {
		l.t.Fatal(err)
	}
	l.apply(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: id(service), Name: service, SpecJson: b}}})
}

func isDrained(a *api.Assignment) bool { return a.Drained }

// A node that is about to end a task which nobody told to end has it out of rotation first.
func TestLeavingTaskGetsNoClients(t *testing.T) {
	bubble(t, func(l *lab) {
		l.node("w1")
		tasks := l.tasks("web", "w1")
		p := l.dial("w1").hello(&api.Hello{})
		defer p.cancel()
		p.report(running(tasks[0]))
		endpointIn(p, "ready", tasks[0])
		sick := running(tasks[0])
		sick.Err = "unhealthy container"
		sick.Reason = reason.Reason{Code: reason.Leaving}.Encode()
		p.report(sick)
		version := endpointIn(p, "draining", tasks[0])
		p.ack(id("net"), version)
		if a := assignment(p, tasks[0], isDrained); api.TaskState(a.Desired) != api.TaskRunning {
			t.Errorf("the task is wanted no more: %v", a)
		}
		synctest.Wait()
		if got := l.task(tasks[0]); got.State != api.TaskRunning || got.Status.Err != "unhealthy container" {
			t.Errorf("the store has %s, status %v", got.State, got.Status)
		}
		p.report(running(tasks[0])) // its daemon was restarted, and the task is well
		endpointIn(p, "ready", tasks[0])
	})
}

// The service's label decides how long its clients are waited for, as it is when the task is to stop.
func TestDrainTimeoutOfTheService(t *testing.T) {
	for _, c := range []struct {
		label string
		want  int64
	}{{"", 0}, {"30s", int64(30 * time.Second)}, {"0s", -1}} {
		t.Run("label "+strings.TrimSpace(c.label), func(t *testing.T) {
			bubble(t, func(l *lab) {
				l.node("w1")
				tasks := l.tasks("web", "w1")
				p := l.dial("w1").hello(&api.Hello{})
				defer p.cancel()
				p.report(running(tasks[0]))
				endpointIn(p, "ready", tasks[0])
				labels := map[string]string{}
				if c.label != "" {
					labels[dispatcher.LabelDrainTimeout] = c.label
				}
				l.relabel("web", labels)
				l.apply(&api.Change{Kind: &api.Change_DesireTasks{DesireTasks: &api.TaskDesire{TaskIds: tasks, Desired: uint32(api.TaskShutdown)}}})
				a := assignment(p, tasks[0], func(a *api.Assignment) bool { return api.TaskState(a.Desired) == api.TaskShutdown })
				if a.DrainTimeout != c.want {
					t.Errorf("drain timeout %v, want %v", a.DrainTimeout, c.want)
				}
			})
		})
	}
}

// Clients of a task are waited for where others can serve meanwhile, or nobody comes after it; not where they would only keep its successor out.
func TestNoWaitWithoutOthers(t *testing.T) {
	const noWait = -1
	for _, c := range []struct {
		name     string
		tasks    int // the first ends
		replaced []int
		down     bool // the node of the others
		labels   map[string]string
		want     int64
	}{
		{name: "the only one is replaced", tasks: 1, replaced: []int{0}, want: noWait},
		{name: "the only one is removed", tasks: 1},
		{name: "one of two is replaced", tasks: 2, replaced: []int{0}},
		{name: "both are replaced at once", tasks: 2, replaced: []int{0, 1}, want: noWait},
		{name: "the other's node is down", tasks: 2, replaced: []int{0}, down: true, want: noWait},
		{name: "somebody named the time", tasks: 1, replaced: []int{0}, labels: map[string]string{dispatcher.LabelDrainTimeout: "30s"}, want: int64(30 * time.Second)},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				l.node("w1", "w2")
				tasks := l.tasks("web", []string{"w1", "w2"}[:c.tasks]...)
				p := l.dial("w1").hello(&api.Hello{})
				defer p.cancel()
				other := l.dial("w2").hello(&api.Hello{})
				defer other.cancel()
				l.relabel("web", c.labels)
				p.report(running(tasks[0]))
				if c.tasks > 1 {
					other.report(running(tasks[1]))
				}
				time.Sleep(time.Second) // until it is in the store
				if c.down {
					other.cancel()
					synctest.Wait() // a node with a session is called ready again
					l.apply(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: id("w2"), State: "down"}}})
				}
				stop, next := &api.TaskDesire{TaskIds: tasks[:1], Desired: uint32(api.TaskShutdown)}, &api.TaskCreate{ServiceId: id("web"), Revision: 1}
				for _, i := range c.replaced {
					stop.TaskIds = tasks[:i+1]
					next.Items = append(next.Items, &api.TaskCreate_Item{Slot: uint64(i + 1), Desired: uint32(api.TaskReady), Generation: 2})
				}
				l.apply(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: next}}, &api.Change{Kind: &api.Change_DesireTasks{DesireTasks: stop}})
				a := assignment(p, tasks[0], func(a *api.Assignment) bool { return api.TaskState(a.Desired) == api.TaskShutdown })
				if a.DrainTimeout != c.want {
					t.Errorf("drain timeout %v, want %v", a.DrainTimeout, c.want)
				}
			})
		})
	}
}
