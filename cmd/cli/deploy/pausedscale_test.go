package deploy

import (
	"context"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/project"
)

// storedService is a daemon with one service.
type storedService struct {
	client.APIClient
	service   swarm.Service
	isWritten bool
}

func (s *storedService) ServiceInspect(context.Context, string, client.ServiceInspectOptions) (client.ServiceInspectResult, error) {
	return client.ServiceInspectResult{Service: s.service}, nil
}

func (s *storedService) ServiceUpdate(context.Context, string, client.ServiceUpdateOptions) (client.ServiceUpdateResult, error) {
	s.isWritten = true
	return client.ServiceUpdateResult{}, nil
}

func TestScalingResumesNoPausedUpdate(t *testing.T) {
	const (
		scale, update = project.ServiceScale, project.ServiceUpdate
		paused        = swarm.UpdateStatePaused
	)
	for _, test := range []struct {
		name              string
		kind              project.ServiceChange
		state             swarm.UpdateState
		isJob, autoscaled bool
		asked             uint64 // the service has 3
		wantWrite         bool
		wantWarning       string
	}{
		{name: "the same number in a pause", kind: scale, state: paused, asked: 3, wantWarning: "the update of web is still paused"},
		{name: "the same in a paused rollback", kind: scale, state: swarm.UpdateStateRollbackPaused, asked: 3, wantWarning: "the rollback of web"},
		{name: "a number that the autoscaler overrules", kind: scale, state: paused, autoscaled: true, asked: 7, wantWarning: "replicas=7 has no effect"},
		{name: "more replicas", kind: scale, state: paused, asked: 4, wantWrite: true},
		{name: "no replicas", kind: scale, state: paused, wantWrite: true},
		{name: "no update", kind: scale, asked: 3, wantWrite: true},
		{name: "an update in progress", kind: scale, state: swarm.UpdateStateUpdating, asked: 3, wantWrite: true},
		{name: "a job that has failed", kind: scale, state: paused, isJob: true, asked: 3, wantWrite: true},
		{name: "service update retries", kind: update, state: paused, asked: 3, wantWrite: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			count := uint64(3)
			var service swarm.Service
			service.Spec.Name = "web"
			if test.isJob {
				service.Spec.Mode.ReplicatedJob = &swarm.ReplicatedJob{TotalCompletions: &count}
			} else {
				service.Spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: &count}
			}
			if test.autoscaled {
				service.Spec.Labels = map[string]string{"skein.autoscale.max": "9"}
			}
			if test.state != "" {
				service.UpdateStatus = &swarm.UpdateStatus{State: test.state}
			}
			stored := &storedService{service: service}
			recorder := &writeRecorder{APIClient: stored, kind: test.kind}

			if _, err := recorder.ServiceInspect(t.Context(), "web", client.ServiceInspectOptions{}); err != nil {
				t.Fatal(err)
			}
			count = test.asked // Docker's command edits the spec in place too.
			result, err := recorder.ServiceUpdate(t.Context(), "web", client.ServiceUpdateOptions{Spec: service.Spec})
			if err != nil {
				t.Fatal(err)
			}

			if stored.isWritten != test.wantWrite {
				t.Errorf("written: %v, want %v", stored.isWritten, test.wantWrite)
			}
			if len(recorder.writes) != 1 || recorder.writes[0].isSkipped == test.wantWrite {
				t.Errorf("the command waits for %+v", recorder.writes)
			}
			if warnings := strings.Join(result.Warnings, "\n"); !strings.Contains(warnings, test.wantWarning) {
				t.Errorf("the warnings are %q, want %q", warnings, test.wantWarning)
			}
		})
	}
}
