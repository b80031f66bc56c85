package deploy

import (
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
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
			p.Steps = []*ledger.Step{{Progress: project.Progress{Name: "web", State: c.state}, Patient: c.patient}}
			if got := p.whyStuck(); (got != "") != c.want {
				t.Errorf("%s: %q", name, got)
			}
		})
	}
}
