package deploy

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	dockercli "github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/project"
)

// tasklessService is what Docker's bars see: they converge if it wants no replica, fail if it is paused, and else never end.
type tasklessService struct {
	client.APIClient
	replicas uint64
	state    swarm.UpdateState
}

func (s tasklessService) ServiceInspect(ctx context.Context, _ string, _ client.ServiceInspectOptions) (r client.ServiceInspectResult, _ error) {
	r.Service.Spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: &s.replicas}
	r.Service.Spec.UpdateConfig = &swarm.UpdateConfig{Monitor: 1}
	r.Service.UpdateStatus = &swarm.UpdateStatus{State: s.state}
	return r, ctx.Err()
}

func (tasklessService) TaskList(context.Context, client.TaskListOptions) (client.TaskListResult, error) {
	return client.TaskListResult{}, nil
}

func (tasklessService) NodeList(context.Context, client.NodeListOptions) (client.NodeListResult, error) {
	return client.NodeListResult{}, nil
}

type cliOfService struct {
	command.Cli
	service tasklessService
}

func (c cliOfService) Client() client.APIClient { return c.service }

func TestWhatEndsTheWaitForAService(t *testing.T) {
	const (
		scale, update = project.ServiceScale, project.ServiceUpdate
		converged     = "verify: Service web converged"
	)
	type fields = map[string]any
	says := func(kind project.ServiceChange, state project.State) fields {
		return fields{"Change": kind, "State": state}
	}
	overtaken := fields{"Change": update, "State": project.Succeeded, "OvertakenBy": 3, "Warnings": []string{"revision 3 has overtaken it"}}
	endless := tasklessService{replicas: 1}
	paused := tasklessService{state: swarm.UpdateStatePaused}

	for _, test := range []struct {
		name      string
		kind      project.ServiceChange
		bars      tasklessService
		quiet     bool
		skipped   bool
		isJob     bool
		verdicts  []any
		code      int
		want, not string
	}{
		{name: "bars that never end", kind: scale, bars: endless, verdicts: []any{says(scale, project.Succeeded)}, want: converged},
		{name: "bars that fail", kind: scale, bars: paused, verdicts: []any{says(scale, project.Succeeded)}, want: converged},
		{name: "the same number in a pause", kind: scale, bars: paused, skipped: true, verdicts: []any{says(scale, project.Succeeded)}, not: converged},
		{name: "quiet", kind: scale, quiet: true, verdicts: []any{says(scale, project.Succeeded)}, not: "web"},
		{name: "bars that converge during an outage", kind: update, code: 2, want: "rolled back", not: converged,
			verdicts: []any{says(update, project.Running), errdefs.ErrUnavailable, says(update, project.RolledBack)}},
		{name: "removed tasks", kind: scale, want: "Waiting for the removed tasks of web",
			verdicts: []any{fields{"Change": scale, "Stopping": 1}, says(scale, project.Succeeded)}},
		{name: "removed tasks on a dead node", kind: scale, want: "may still run", not: converged,
			verdicts: []any{fields{"Change": scale, "State": project.Succeeded, "Unconfirmed": 1}}},
		{name: "an overtaken update", kind: update, verdicts: []any{overtaken}, want: "warning: revision 3", not: converged},
		{name: "an overtaken update, quiet", kind: update, quiet: true, verdicts: []any{overtaken}, want: "warning: revision 3"},
		{name: "a long wait", kind: scale, bars: paused, want: "waiting: no suitable node",
			verdicts: []any{says(scale, project.Running), fields{"Change": scale, "Waiting": "no suitable node"}, says(scale, project.Succeeded)}},
		{name: "a pause for failed tasks", kind: update, bars: paused, code: 1, want: "skein service update web",
			verdicts: []any{fields{"Change": update, "State": project.Failed, "Retryable": true}}},
		{name: "a job that has failed", kind: update, isJob: true, bars: paused, code: 1, want: "web failed", not: "rollback",
			verdicts: []any{says(update, project.Failed)}},
		{name: "the service is removed", kind: update, verdicts: []any{says(update, project.Running), errdefs.ErrNotFound}, code: 1, not: converged},
		{name: "forbidden", kind: update, verdicts: []any{errdefs.ErrPermissionDenied}, want: converged},
		{name: "no such route", kind: update, bars: paused, verdicts: []any{errdefs.ErrNotFound}, code: 1, want: "service update paused"},
		{name: "a refused request", kind: update, verdicts: []any{errdefs.ErrInvalidArgument}, code: 1, want: "invalid argument", not: converged},
	} {
		t.Run(test.name, func(t *testing.T) {
			r, printed := script{"/skein/updates/id": test.verdicts}.run(t)
			r.quiet = test.quiet
			var drawn strings.Builder
			docker := redirectedCli{Cli: cliOfService{service: test.bars}, out: streams.NewOut(&drawn)}

			err := r.awaitService(docker, serviceWrite{kind: test.kind, id: "id", name: "web", isSkipped: test.skipped, isJob: test.isJob}, "web")

			out := drawn.String() + printed.String()
			var status dockercli.StatusError
			if err != nil {
				out += err.Error()
				if !errors.As(err, &status) {
					status.StatusCode = 1
				}
			}
			if status.StatusCode != test.code || !strings.Contains(out, test.want) || test.not != "" && strings.Contains(out, test.not) {
				t.Errorf("exit code %d, want %d with %q and without %q:\n%s", status.StatusCode, test.code, test.want, test.not, out)
			}
		})
	}
}
