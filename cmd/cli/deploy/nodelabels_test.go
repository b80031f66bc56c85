package deploy

import (
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
)

func TestLabelsNameLastReplicas(t *testing.T) {
	const warning = "warning: service web will lose its last replica\n"
	stops := project.Plan{Changes: []project.Change{{Name: "web", Tasks: []project.TaskChange{{Action: project.Remove}}}}}
	node := swarm.Node{ID: "a"}
	node.Spec.Labels = map[string]string{"edge": "true"}

	for _, tt := range []struct {
		name           string
		added, removed []string
		plan           any
		want           string
	}{
		{name: "removed", removed: []string{"edge"}, plan: stops, want: warning},
		{name: "changed", added: []string{"edge=false"}, plan: stops, want: warning},
		{name: "the same value", added: []string{"edge=true"}, plan: stops},
		{name: "the update will be refused", removed: []string{"edge", "absent"}, plan: stops},
		{name: "no service needs it", removed: []string{"edge"}, plan: project.Plan{}},
		{name: "no right to plan", removed: []string{"edge"}, plan: errdefs.ErrPermissionDenied},
		{name: "a node that is gone", removed: []string{"edge"}, plan: errdefs.ErrNotFound, want: "warning: cannot tell which services the new labels will stop: Error response from daemon: not found\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r, printed := script{
				"/nodes/a":                  {node},
				"/skein/node-labels/a/plan": {tt.plan},
				"/tasks":                    {[]swarm.Task{taskOn("a", "running", "running")}},
			}.run(t)

			r.announceLabels("a", tt.added, tt.removed)
			if printed.String() != tt.want {
				t.Errorf("got %q, want %q", printed, tt.want)
			}
		})
	}
}
