package deploy

import (
	"testing"

	"skein/manager/api/imagecheck"
	"skein/manager/api/project"
)

func TestAFailedLookupFailsOnlyAnEmptyPlan(t *testing.T) {
	failed := []imagecheck.Unchecked{{Service: "shop_web", Image: "acme/web:1", Cause: imagecheck.Unavailable, Kept: true}}
	tests := []struct {
		name      string
		unchecked []imagecheck.Unchecked
		changes   []project.Change
		fails     bool
	}{
		{name: "an empty plan"},
		{name: "an empty plan in an outage", unchecked: failed, fails: true},
		{name: "a change that nobody sees", unchecked: failed, changes: []project.Change{{Internal: true}}, fails: true},
		{name: "a hotfix in an outage", unchecked: failed, changes: []project.Change{{Action: project.Update}}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := run{unchecked: test.unchecked}
			if err := r.refuseBlindPlan(project.Plan{Changes: test.changes}); (err != nil) != test.fails {
				t.Errorf("got %v", err)
			}
		})
	}
}
