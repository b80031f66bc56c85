package deploy

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/project"
	"skein/manager/api/volume"
)

func TestWhatADeployAnnounces(t *testing.T) {
	update := func(name, summary string, tasks ...project.TaskChange) project.Change {
		return project.Change{Kind: "service", Name: name, Action: project.Update, Summary: []string{summary}, Tasks: tasks}
	}
	restart := project.TaskChange{Action: project.Restart, Count: 2}
	create := project.TaskChange{Action: project.Create, Count: 1}
	volumes := []volume.Planned{{Name: "uploads", Effect: volume.Kept}, {Name: "reports", Effect: volume.CreatedEmpty}}

	for _, test := range []struct {
		name    string
		changes []project.Change
		want    string
	}{
		{
			name:    "one image for all",
			changes: []project.Change{update("migrate", "v2", create), update("cron", "v2"), update("web", "v2", restart), update("worker", "v2", restart)},
			want:    "~ services cron, web, worker: v2; restart 4 tasks\n> service migrate: runs with the same change\n",
		},
		{
			name:    "different changes",
			changes: []project.Change{update("migrate", "v3", create), update("web", "v2", restart)},
			want:    "~ service migrate: v3; create 1 task\n~ service web: v2; restart 2 tasks\n",
		},
		{
			name:    "a removal is no routine",
			changes: []project.Change{update("web", "v2", restart), {Kind: "service", Name: "old", Action: project.Remove}},
			want:    "~ service web: v2; restart 2 tasks\n- service old\n+ volume reports: created empty\nRollout: slow\nPlan: 1 to update, 1 to remove.\n\n",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			var out strings.Builder
			r := newRun(daemon.Client{}, &cobra.Command{})
			r.cmd.SetOut(&out)
			r.verbose = false
			r.jobs = []string{"migrate"}

			r.announce(project.Plan{Changes: test.changes, Rollout: "slow", Volumes: volumes})
			r.endPlan()
			if out.String() != test.want {
				t.Errorf("got\n%swant\n%s", &out, test.want)
			}
		})
	}
}

func TestTheContextIsNamedOnceWithTheFiles(t *testing.T) {
	var out strings.Builder
	r := newRun(daemon.Client{}, &cobra.Command{})
	r.cmd.SetOut(&out)
	r.unnamedContext = "prod"

	r.nameSources([]string{"Compose files: a.yaml, b.yaml"})
	r.nameSources(nil)
	if want := "Context: prod. Compose files: a.yaml, b.yaml\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}
