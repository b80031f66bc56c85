package plan

import (
	"testing"

	"skein/manager/api/project"
)

func TestWhenAnUpdateLeavesTasksUnlisted(t *testing.T) {
	stuck := []project.TaskChange{{Action: project.Restart, Count: 1, Unfit: "no memory"}, {Action: project.Remove, Count: 1}}
	for slots, want := range map[int]bool{1: false, 2: true} {
		if got := stopsEarly(stuck, slots); got != want {
			t.Errorf("%d slots: got %v, want %v", slots, got, want)
		}
	}
}
