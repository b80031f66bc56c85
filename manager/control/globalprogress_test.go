package control_test

import (
	"fmt"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
)

// No orchestrator runs here, so each case is the moment between an update and the orchestrator's first step.
func TestProgressOfAGlobalServiceBeforeItsTaskIsTouched(t *testing.T) {
	const spec = `{"Name":"agent","TaskTemplate":{"ContainerSpec":{"Image":%q},"Placement":{"Constraints":[%q]}},"Mode":{"Global":{}}}`

	for _, test := range []struct {
		name, image, constraint string
		want                    swarm.TaskState
	}{
		{name: "the task stays", image: "i:1", constraint: "node.labels.zone==worker", want: swarm.TaskStateRunning},
		{name: "the task is to be replaced", image: "i:2", constraint: "node.role==worker", want: swarm.TaskStateShutdown},
		{name: "its node is now excluded", image: "i:1", constraint: "node.role==manager", want: swarm.TaskStateShutdown},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := setup(t)
			id := f.create(fmt.Sprintf(spec, "i:1", "node.role==worker"))
			f.attempt(id, true, 1, api.TaskRunning)

			update := &api.UpdateRequest{Ref: id, Version: f.service(id).Version.Index, SpecJson: fmt.Appendf(nil, spec, test.image, test.constraint)}
			_, err := f.srv.UpdateService(t.Context(), update)
			f.ok(err)

			found, err := f.srv.ListTasks(t.Context(), &api.ListRequest{Filters: filter("service", id, "_up-to-date", "true")})
			tasks := list[swarm.Task](f, found, err)
			if len(tasks) != 1 {
				t.Fatalf("the progress display gets %d tasks, want 1", len(tasks))
			}
			if tasks[0].DesiredState != test.want {
				t.Errorf("the progress display gets the desired state %s, want %s", tasks[0].DesiredState, test.want)
			}
		})
	}
}
