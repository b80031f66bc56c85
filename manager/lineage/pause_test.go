package lineage

import (
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/reason"
)

func TestWhichEditsLeaveAnUpdatePausedForResponses(t *testing.T) {
	failingVersion := func() *swarm.ServiceSpec {
		return &swarm.ServiceSpec{
			Annotations:  swarm.Annotations{Labels: map[string]string{"skein.routes": "a.test:8080"}},
			TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "web:2"}},
		}
	}
	addLabel := func(spec *swarm.ServiceSpec) { spec.Labels["team"] = "shop" }

	for _, test := range []struct {
		name        string
		pausedFor   reason.Code
		edit        func(*swarm.ServiceSpec)
		staysPaused bool
	}{
		{"another label", reason.DeployFailed, addLabel, true},
		{"a corrected route", reason.DeployFailed, func(spec *swarm.ServiceSpec) { spec.Labels["skein.routes"] = "a.test:80" }, false},
		{"another image", reason.DeployFailed, func(spec *swarm.ServiceSpec) { spec.TaskTemplate.ContainerSpec.Image = "web:3" }, false},
		{"another constraint", reason.DeployFailed, func(spec *swarm.ServiceSpec) {
			spec.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{"node.role==worker"}}
		}, false},
		{"told to continue", reason.DeployFailed, func(spec *swarm.ServiceSpec) {
			spec.UpdateConfig = &swarm.UpdateConfig{FailureAction: swarm.UpdateFailureActionContinue}
		}, false},
		{"paused for a crash", reason.TaskFailed, addLabel, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			status := &api.UpdateStatus{State: string(swarm.UpdateStatePaused), Reason: reason.Reason{Code: test.pausedFor}.Encode()}
			old := &store.Service{ServiceRecord: &api.ServiceRecord{UpdateStatus: status}, Spec: failingVersion()}
			edited := failingVersion()
			test.edit(edited)

			if got := staysPausedForResponses(old, edited); got != test.staysPaused {
				t.Errorf("the update stays paused: %v, want %v", got, test.staysPaused)
			}
		})
	}
}
