package apps

import (
	"strings"
	"testing"

	"skein/manager/api/health"
)

func TestPrintSurvival(t *testing.T) {
	stopsFor := func(cause health.RiskCause) *health.Survival {
		return &health.Survival{Nodes: []string{"n1"}, Risks: []health.Risk{{Node: "n1", Cause: cause, Text: "WHY", Fix: "HOW"}}}
	}
	for _, test := range []struct {
		name     string
		forecast *health.Survival // of two services
		counts   map[string]int
	}{
		{"older manager", nil, map[string]int{"\n": 0}},
		{"one machine", stopsFor(health.RiskOnlyMachine), map[string]int{"\n": 2, ".": 1}},
		{"shared cause", stopsFor(health.RiskQuorum), map[string]int{"WHY": 1, "HOW": 1, "web, db": 1, "survives": 0}},
		{"many nodes", &health.Survival{Survives: true, Nodes: strings.Fields("n1 n2 n3 n4 n5 n6 n7")}, map[string]int{"survives": 2, "n5": 2, "n6": 0}},
	} {
		t.Run(test.name, func(t *testing.T) {
			var out strings.Builder
			printSurvival(&out, []service{
				{Service: health.Service{Name: "web", Survival: test.forecast}},
				{Service: health.Service{Name: "db", Survival: test.forecast}},
			})

			for text, want := range test.counts {
				if strings.Count(out.String(), text) != want {
					t.Errorf("want %q %d times in:\n%s", text, want, &out)
				}
			}
		})
	}
}
