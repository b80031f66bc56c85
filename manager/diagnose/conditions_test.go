package diagnose

import (
	"testing"

	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
)

func TestAdviceIsSaidOnceAndIsNoProblem(t *testing.T) {
	for _, tt := range []struct {
		name string
		code health.Code
		fix  string
		want string
	}{
		{name: "an update", code: health.Updating, want: "advice updating $"},
		{name: "a lost spread", code: health.SpreadLost, fix: "Rebalance.", want: "advice lost-spread $ skein rebalance --apply"},
		{name: "start-first does not help", code: health.AwaitsStop, want: "advice waits-for-stop $"},
		{name: "start-first helps", code: health.AwaitsStop, fix: "Start first.",
			want: "advice waits-for-stop $ skein service update --detach --update-order start-first web"},
		{name: "it listens nowhere", code: health.PortsClosed, fix: "Correct the target.", want: "advice target-port $"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			web := health.Service{ID: "web", Name: "web", State: health.Healthy, Reasons: []health.Reason{{Code: tt.code, State: health.Healthy, Fix: tt.fix}}}
			w := newWorld()
			w.paths[endpoint.ListConditions.Path] = conditionsOfService(web)
			w.paths[endpoint.ListApps.Path] = []health.App{
				{Name: "shop", Stack: "shop", State: health.Healthy, Services: []health.Service{web}, Conditions: conditionsOfService(web)},
			}

			answers := map[string][]Finding{"doctor": w.doctor(t, true).Findings}
			for _, name := range []string{"web", "shop"} {
				answer, err := Why(t.Context(), w.get, nil, name)
				if err != nil {
					t.Fatal(err)
				}
				answers["why "+name] = answer.Findings
			}

			for question, all := range answers {
				found := where(all, func(f Finding) bool { return len(f.Conditions) > 0 })
				if summary(found) != tt.want || checkup.HasProblem(all) {
					t.Fatalf("%s: got %q, want %q", question, summary(all), tt.want)
				}
				if hasFix := found[0].Fix.Note != ""; hasFix != (tt.fix != "") {
					t.Errorf("%s: got the fix %+v", question, found[0].Fix)
				}
			}
		})
	}
}
