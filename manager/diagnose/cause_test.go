package diagnose

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/runtime/reason"
)

// The leader calls Cause for each failed task, so a rule that fails without a list of volumes would crash one manager after the other.
func TestCauseOfAMissingDataPath(t *testing.T) {
	var task api.Task
	task.Slot = 1
	task.Status.State = swarm.TaskStateRejected
	task.Reason = reason.BindSource.About("/srv/media")
	task.Spec.ContainerSpec = &swarm.ContainerSpec{Mounts: []mount.Mount{{Type: mount.TypeBind, Source: "/srv/media", Target: "/media"}}}

	if cause := Cause(swarm.Service{}, task, swarm.Node{}); !strings.Contains(cause, "/srv/media") {
		t.Errorf("the cause does not name the path: %q", cause)
	}
}
