package control_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
)

func TestAJobThatFailedForGoodIsShownAsPaused(t *testing.T) {
	const (
		job       = `"Mode":{"ReplicatedJob":{}}`
		globalJob = `"Mode":{"GlobalJob":{}}`
		cronJob   = job + `,"Labels":{"skein.cron.schedule":"0 3 * * *"}`
		noJob     = `"Mode":{"Replicated":{"Replicas":1}}`
	)
	type attempts = []api.TaskState

	for _, test := range []struct {
		name       string
		mode       string
		attempts   attempts
		runsAgain  bool
		wantPaused bool
	}{
		{name: "no restart is left", mode: job, attempts: attempts{api.TaskFailed}, wantPaused: true},
		{name: "its task was rejected", mode: job, attempts: attempts{api.TaskRejected}, wantPaused: true},
		{name: "a global job", mode: globalJob, attempts: attempts{api.TaskFailed}, wantPaused: true},
		{name: "it has yet to start", mode: job},
		{name: "it runs", mode: job, attempts: attempts{api.TaskRunning}},
		{name: "it has completed", mode: job, attempts: attempts{api.TaskComplete}},
		{name: "it is tried again", mode: job, attempts: attempts{api.TaskFailed, api.TaskFailed, api.TaskFailed, api.TaskFailed, api.TaskAssigned}},
		{name: "a later attempt has completed", mode: job, attempts: attempts{api.TaskFailed, api.TaskComplete}},
		{name: "its next run has no task yet", mode: job, attempts: attempts{api.TaskFailed}, runsAgain: true},
		{name: "a cron job", mode: cronJob, attempts: attempts{api.TaskFailed}},
		{name: "a service that is no job", mode: noJob, attempts: attempts{api.TaskFailed}},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := setup(t)
			spec := fmt.Sprintf(`{"Name":"migrate","TaskTemplate":{"ContainerSpec":{"Image":"i:1"}},%s}`, test.mode)
			id := f.create(spec)
			for i, state := range test.attempts {
				f.attempt(id, test.mode == globalJob, uint32(i+1), state)
			}
			if test.runsAgain {
				again := &api.UpdateRequest{Ref: id, Version: f.service(id).Version.Index, SpecJson: []byte(spec)}
				_, err := f.srv.UpdateService(t.Context(), again)
				f.ok(err)
			}

			all, err := f.srv.ListServices(t.Context(), &api.ListRequest{})
			for _, shown := range append(list[swarm.Service](f, all, err), f.service(id)) {
				status := shown.UpdateStatus
				if isShown := status != nil; isShown != test.wantPaused {
					t.Fatalf("update status %+v, want paused: %v", status, test.wantPaused)
				}
				if test.wantPaused && (status.State != swarm.UpdateStatePaused || !strings.Contains(status.Message, "no such table")) {
					t.Errorf("update status %+v, want paused with the task's error", status)
				}
			}

			f.ok(f.st.View(func(tx store.ReadTx) {
				if stored := tx.Service(id).UpdateStatus; stored != nil {
					t.Errorf("the store has the update status %v", stored)
				}
			}))
		})
	}
}

// attempt gives the only slot of a service a task on the worker. One that has ended is retired, as the orchestrator would do.
func (f *fixture) attempt(serviceID string, isGlobal bool, generation uint32, state api.TaskState) {
	f.t.Helper()
	worker := f.node[1]

	item := &api.TaskCreate_Item{Slot: 1, Desired: uint32(api.TaskRunning), Generation: generation}
	if isGlobal {
		item.Slot = 0
		item.NodeId = worker
	}
	id := api.TaskID(serviceID, item.Slot, item.NodeId, generation)
	create := &api.TaskCreate{ServiceId: serviceID, Revision: 1, Items: []*api.TaskCreate_Item{item}}
	f.put(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: create}})
	if !isGlobal {
		f.put(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{id}, NodeIds: []string{worker}}}})
	}
	if state == api.TaskAssigned {
		return
	}

	report := &api.TaskReport{TaskId: id, NodeId: worker, State: uint32(state), Time: 7}
	if state == api.TaskFailed || state == api.TaskRejected {
		report.Err = "no such table"
	}
	f.put(&api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})

	if state.Terminal() {
		f.put(&api.Change{Kind: &api.Change_DesireTasks{DesireTasks: &api.TaskDesire{TaskIds: []string{id}, Desired: uint32(api.TaskShutdown)}}})
	}
}

func TestAGlobalJobThatWasStoppedWithItsNode(t *testing.T) {
	for condition, wantPaused := range map[string]bool{"none": true, "on-failure": false} {
		t.Run(condition, func(t *testing.T) {
			f := setup(t)
			const spec = `{"Name":"prune","TaskTemplate":{"ContainerSpec":{"Image":"i:1"},"RestartPolicy":{"Condition":%q}},"Mode":{"GlobalJob":{}}}`
			id := f.create(fmt.Sprintf(spec, condition))
			f.attempt(id, true, 1, api.TaskShutdown)

			if status := f.service(id).UpdateStatus; (status != nil) != wantPaused {
				t.Errorf("update status %+v, want paused: %v", status, wantPaused)
			}
		})
	}
}
