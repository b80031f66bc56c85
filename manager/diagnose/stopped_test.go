package diagnose

import (
	"testing"

	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/project"
	"skein/manager/api/volume"
)

func TestWhyNamesTheAbsentDataOfAStoppedStackOnce(t *testing.T) {
	const text = "service web cannot be started: volume data is on node b, which is down"

	ofService := health.Reason{Code: health.Volume, State: health.Degraded, Text: text, Cause: "volume data"}
	ofVolume := health.Reason{Code: health.Volume, State: health.Degraded, Text: text, Cause: "service web"}
	web := health.Service{ID: "web", Name: "web", State: health.Degraded, Stopped: true, Reasons: []health.Reason{ofService}}
	conditions := append(conditionsOfService(web), health.Condition{Reason: ofVolume, ObjectType: "volume", Object: "data"})
	away := volume.Copy{State: volume.Away, Users: []string{"web"}}

	w := newWorld()
	w.paths[endpoint.ListApps.Path] = []health.App{{Stack: "shop", State: health.Degraded, Stopped: &project.Stop{}, Services: []health.Service{web}, Conditions: conditions}}
	w.paths[endpoint.ListVolumes.Path] = []volume.Volume{{Name: "data", Waiting: text, Waiters: away.Users, Copies: []volume.Copy{away}}}

	answer, err := Why(t.Context(), w.get, nil, "shop")
	problems := where(answer.Findings, func(f Finding) bool { return f.Severity == checkup.Problem })
	if err != nil || len(problems) != 1 || problems[0].Check != "volume" || problems[0].Fix.Note != "" {
		t.Errorf("got %+v, %v", answer, err)
	}
}
