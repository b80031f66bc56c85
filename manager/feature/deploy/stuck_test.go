package deploy

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
)

func TestWhenADeployIsStuck(t *testing.T) {
	for name, c := range map[string]struct {
		idle          time.Duration
		state         project.State
		patient, want bool
	}{
		"just begun":         {idle: time.Minute, state: project.Running},
		"no progress":        {idle: stuckAfter, state: project.Running, want: true},
		"waits for its turn": {idle: stuckAfter, state: project.Waiting, want: true},
		"a job or a canary":  {idle: time.Hour, state: project.Running, patient: true},
		"nothing left to do": {idle: time.Hour, state: project.Succeeded},
	} {
		inEmptyPass(t, func(p *pass) {
			p.State = project.Running
			p.Progress = p.now.Add(-c.idle)
			p.Steps = []*step{{Progress: project.Progress{Name: "web", State: c.state}, Patient: c.patient}}
			if got := p.whyStuck(); (got != "") != c.want {
				t.Errorf("%s: %q", name, got)
			}
		})
	}
}

func TestADeployTellsTheErrorOfItsPull(t *testing.T) {
	failed := &api.TaskReport{Err: "registry answers 503"}
	for name, c := range map[string]struct {
		slot []*store.Task
		want bool
	}{
		"first pull":         {[]*store.Task{{State: api.TaskAssigned}}, false},
		"retrying":           {[]*store.Task{{State: api.TaskPreparing, Status: failed}}, true},
		"after a rejection":  {[]*store.Task{{State: api.TaskRejected, Status: failed}, {State: api.TaskAssigned}}, true},
		"after one that ran": {[]*store.Task{{State: api.TaskRejected, Status: failed}, {State: api.TaskShutdown}, {State: api.TaskAssigned}}, false},
	} {
		if got := obstacleToStart(c.slot[len(c.slot)-1], c.slot); strings.Contains(got, failed.Err) != c.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}
