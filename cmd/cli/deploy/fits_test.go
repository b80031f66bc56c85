package deploy

import (
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestStrictRefusesNewShortagesOnly(t *testing.T) {
	unfit := []project.TaskChange{{Count: 2, Unfit: "no memory"}}
	for name, tc := range map[string]struct {
		change          project.Change
		strict, refused bool
	}{
		"fits":            {project.Change{Tasks: []project.TaskChange{{Count: 2, To: "a"}}}, true, false},
		"does not fit":    {project.Change{Tasks: unfit}, true, true},
		"not strict":      {project.Change{Tasks: unfit}, false, false},
		"as short as now": {project.Change{Tasks: unfit, AlreadyUnfit: 2}, true, false},
		"shorter":         {project.Change{Tasks: unfit, AlreadyUnfit: 1}, true, true},
	} {
		r, _ := script{}.run(t)
		if err := r.checkFits(tc.strict, project.Plan{Changes: []project.Change{tc.change}}); (err != nil) != tc.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAdviceSuitsTheMisfit(t *testing.T) {
	platform := project.Change{Name: "web", Tasks: []project.TaskChange{{Count: 1, Unfit: "its reason", WrongPlatform: true}}}
	memory := project.Change{Name: "db", Tasks: []project.TaskChange{{Count: 1, Unfit: "its reason"}}}

	for _, tt := range []struct {
		name        string
		changes     []project.Change
		advisesRoom bool
	}{
		{name: "another platform", changes: []project.Change{platform}},
		{name: "no room", changes: []project.Change{memory}, advisesRoom: true},
		{name: "both", changes: []project.Change{platform, memory}, advisesRoom: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r, _ := script{}.run(t)
			err := r.checkFits(true, project.Plan{Changes: tt.changes})
			if err == nil || !strings.Contains(err.Error(), "its reason") || strings.Contains(err.Error(), "reservations") != tt.advisesRoom {
				t.Errorf("got %v", err)
			}
		})
	}
}
