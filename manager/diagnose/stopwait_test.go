package diagnose

import (
	"strings"
	"testing"

	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
)

func TestWhyExplainsAWaitForAStop(t *testing.T) {
	for _, tt := range []struct {
		name         string
		wait         *health.StopWait
		wantFindings int
		wantProposal bool
	}{
		{name: "no wait"},
		{name: "start-first helps", wait: &health.StopWait{Tasks: 4, StartFirstHelps: true}, wantFindings: 1, wantProposal: true},
		{name: "start-first does not help", wait: &health.StopWait{Tasks: 1}, wantFindings: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld()
			web := health.Service{ID: "web", Name: "web", State: health.Healthy, StopWait: tt.wait}
			w.paths[endpoint.ListApps.Path] = []health.App{{Name: "web", State: health.Healthy, Services: []health.Service{web}}}

			answer, err := Why(t.Context(), w.get, nil, "web")

			found := where(answer.Findings, func(f Finding) bool { return f.Check == "waits-for-stop" })
			if err != nil || len(found) != tt.wantFindings || checkup.HasProblem(answer.Findings) {
				t.Fatalf("got %+v, %v", answer.Findings, err)
			}
			for _, f := range found {
				if proposes := strings.Contains(f.Fix.Command, "--update-order start-first"); proposes != tt.wantProposal {
					t.Errorf("got the fix %+v", f.Fix)
				}
			}
		})
	}
}
