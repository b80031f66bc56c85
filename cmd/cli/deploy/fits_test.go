package deploy

import (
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
