package slots

import (
	"reflect"
	"slices"
	"testing"

	"skein/manager/api"
	"skein/runtime/reason"
)

func wanted(state api.TaskState) Task { return Task{State: state, Desired: api.TaskRunning} }

func (t Task) told(desired api.TaskState) Task {
	t.Desired = desired
	return t
}

func (t Task) on(node Node) Task {
	t.Node = node
	return t
}

func (t Task) with(code reason.Code) Task {
	t.Error = code
	return t
}

func itself(t Task) Task { return t }

func TestRead(t *testing.T) {
	var (
		down, silent, tooOld = Node{Down: true}, Node{Silent: true}, Node{TooOld: true}

		pending   = wanted(api.TaskPending)
		preparing = wanted(api.TaskPreparing)
		running   = wanted(api.TaskRunning)
		prepared  = wanted(api.TaskReady).told(api.TaskReady)
		stopping  = running.told(api.TaskShutdown)
		shutDown  = wanted(api.TaskShutdown).told(api.TaskShutdown)
		crashed   = wanted(api.TaskFailed).told(api.TaskShutdown)
		completed = wanted(api.TaskComplete).told(api.TaskShutdown)
	)
	tests := []struct {
		name                string
		tasks               []Task
		state               State
		serves, followsExit bool
		witnessIsOldest     bool
	}{
		{name: "runs", tasks: []Task{running}, state: Serving, serves: true},
		{name: "runs with an error", tasks: []Task{running.with(reason.RouteUnreachable)}, state: Serving, serves: true},
		{name: "runs after a crash", tasks: []Task{crashed, running}, state: Serving, serves: true, followsExit: true},
		{name: "a node that is too old still reports", tasks: []Task{running.on(tooOld)}, state: Serving, serves: true},
		{name: "paused", tasks: []Task{running.with(reason.Paused)}, state: Paused},
		{name: "paused on a node that is too old", tasks: []Task{running.with(reason.Paused).on(tooOld)}, state: Paused},

		{name: "its node is down", tasks: []Task{running.on(down)}, state: Lost},
		{name: "its node is silent", tasks: []Task{running.on(silent)}, state: Lost},
		{name: "it was paused when its node went down", tasks: []Task{running.with(reason.Paused).on(down)}, state: Lost},
		{name: "it was pulling when its node went down", tasks: []Task{preparing.with(reason.RegistryTrouble).on(down)}, state: Lost},
		{name: "it had failed when its node went down", tasks: []Task{crashed.on(down)}, state: Failed},

		{name: "the old task's node is silent", tasks: []Task{stopping.on(silent), prepared}, state: AwaitsHeldNode, witnessIsOldest: true},
		{name: "the old task's node is too old", tasks: []Task{stopping.on(tooOld), prepared}, state: AwaitsHeldNode, witnessIsOldest: true},
		{name: "both are on a silent node", tasks: []Task{stopping.on(silent), prepared.on(silent)}, state: AwaitsHeldNode, witnessIsOldest: true},
		{name: "a rollback waits too", tasks: []Task{stopping.on(silent), shutDown, prepared}, state: AwaitsHeldNode, witnessIsOldest: true},
		{name: "the old task has ended on a held node", tasks: []Task{shutDown.on(silent), prepared}, state: Starting},
		{name: "the old task's node is well", tasks: []Task{stopping, prepared}, state: Starting},
		{name: "start-first waits for no held node", tasks: []Task{running.on(tooOld), preparing}, state: Starting, serves: true},

		{name: "the scheduler has yet to look", tasks: []Task{pending}, state: Starting},
		{name: "the scheduler has refused", tasks: []Task{pending.with(reason.NoMemory)}, state: NoNode},
		{name: "waits for a volume", tasks: []Task{preparing.with(reason.WaitsForVolume)}, state: AwaitsVolume},
		{name: "its own error comes before the last crash", tasks: []Task{crashed, preparing.with(reason.DiskFull)}, state: StartFails, followsExit: true},
		{name: "after a crash", tasks: []Task{crashed, preparing}, state: Restarting, followsExit: true},
		{name: "after an exit with 0", tasks: []Task{completed, preparing}, state: Restarting, followsExit: true},
		{name: "the crash is history", tasks: []Task{crashed, shutDown, preparing}, state: Starting},

		{name: "rejected", tasks: []Task{wanted(api.TaskRejected)}, state: Failed},
		{name: "failed beside the old version", tasks: []Task{running, crashed}, state: Failed, serves: true},
		{name: "completed", tasks: []Task{completed}, state: Completed},
		{name: "told to stop", tasks: []Task{stopping}, state: Stopped},
		{name: "called off with an error", tasks: []Task{pending.with(reason.NoMemory).told(api.TaskShutdown)}, state: Stopped},
		{name: "orphaned", tasks: []Task{wanted(api.TaskOrphaned)}, state: Stopped},
		{name: "scaled away after a crash", tasks: []Task{crashed.told(api.TaskRemove)}, state: Removed},
	}

	reached := map[State]bool{}
	for _, tt := range tests {
		reached[tt.state] = true
		t.Run(tt.name, func(t *testing.T) {
			want := Slot[Task]{State: tt.state, Serves: tt.serves, FollowsExit: tt.followsExit, Witness: tt.tasks[len(tt.tasks)-1]}
			if tt.witnessIsOldest {
				want.Witness = tt.tasks[0]
			}
			if tt.followsExit {
				want.Exited = tt.tasks[0]
			}

			if got := Read(tt.tasks, itself); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}

	for _, rule := range rules {
		if !reached[rule.state] {
			t.Errorf("no row tests the state %q", rule.state)
		}
	}
}

func TestReadAllocatesNothing(t *testing.T) {
	tasks := []Task{wanted(api.TaskFailed), wanted(api.TaskRunning)}
	if n := testing.AllocsPerRun(10, func() { Read(tasks, itself) }); n != 0 {
		t.Errorf("got %v allocations", n)
	}
}

func TestGroup(t *testing.T) {
	var got [][]string
	for slot := range Group(slices.Values([]string{"a1", "a2", "b1", "c1", "c2"}), func(task string) byte { return task[0] }) {
		got = append(got, slices.Clone(slot))
	}

	if want := [][]string{{"a1", "a2"}, {"b1"}, {"c1", "c2"}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
