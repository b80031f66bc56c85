package dispatcher

import (
	"slices"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/oneoff"
	"skein/manager/store"
)

func TestHostnameDoesNotLeadToAOneOffCommand(t *testing.T) {
	tests := []struct {
		name   string
		labels map[string]string
		want   bool
	}{
		{name: "a job", want: true},
		{name: "a one-off command", labels: map[string]string{oneoff.Label: "api"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			spec := &swarm.ServiceSpec{Mode: swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}}}
			spec.Labels = test.labels
			spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Hostname: "api"}
			svc := &store.Service{ServiceRecord: &api.ServiceRecord{Name: "job"}, Spec: spec, Revs: map[uint64]*swarm.ServiceSpec{1: spec}}

			if names := taskNames(&store.Task{Revision: 1}, svc, &store.Node{}); slices.Contains(names, "api") != test.want {
				t.Errorf("its names are %v, want the host name among them: %v", names, test.want)
			}
		})
	}
}
