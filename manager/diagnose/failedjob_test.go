package diagnose

import (
	"reflect"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

func TestAFailedJobIsNoPausedUpdate(t *testing.T) {
	for _, test := range []struct {
		name string
		mode swarm.ServiceMode
	}{
		{"a replicated job", swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}}},
		{"a global job", swarm.ServiceMode{GlobalJob: &swarm.GlobalJob{}}},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld()
			w.web.Spec.Mode = test.mode
			w.web.PreviousSpec = &w.web.Spec
			w.tasks = nil
			w.crash(time.Minute)
			w.tasks[0].Status.ContainerStatus = &swarm.ContainerStatus{ExitCode: 1}

			want, err := Why(t.Context(), w.get, nil, "web")
			if err != nil {
				t.Fatal(err)
			}

			w.web.UpdateStatus = &swarm.UpdateStatus{State: swarm.UpdateStatePaused, Message: "the job has failed"}
			got, err := Why(t.Context(), w.get, nil, "web")
			if err != nil {
				t.Fatal(err)
			}

			if !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v\nwant %+v", got, want)
			}
		})
	}
}
