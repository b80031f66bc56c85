package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/manager/api/project"
)

// serviceWrite is a change that the managers have accepted, with what they need to know of the service before it.
type serviceWrite struct {
	kind     project.ServiceChange
	id, name string
	isJob    bool
	since    time.Time
	replicas uint64

	updateState swarm.UpdateState
	isSkipped   bool // it was not sent: see wouldOnlyRetry
}

func writeOf(kind project.ServiceChange, before swarm.Service) serviceWrite {
	mode := before.Spec.Mode
	write := serviceWrite{
		kind: kind, id: before.ID, name: before.Spec.Name, since: before.UpdatedAt,
		isJob: mode.ReplicatedJob != nil || mode.GlobalJob != nil, replicas: replicasOfMode(mode),
	}
	if before.UpdateStatus != nil {
		write.updateState = before.UpdateStatus.State
	}
	return write
}

func replicasOfMode(mode swarm.ServiceMode) uint64 {
	if mode.Replicated == nil || mode.Replicated.Replicas == nil {
		return 0
	}
	return *mode.Replicated.Replicas
}

func (w serviceWrite) verdictPath() string {
	query := url.Values{"change": {string(w.kind)}}
	if w.kind != project.ServiceCreate {
		query.Set("since", w.since.Format(time.RFC3339Nano))
		query.Set("replicas", fmt.Sprint(w.replicas))
	}
	return "/skein/updates/" + w.id + "?" + query.Encode()
}

// dockerVerb is the RunE of one of Docker's commands.
type dockerVerb func(*cobra.Command, []string) error

// send runs Docker's command without its wait, and returns what it has written. It notes the user's --detach and --quiet in the run.
func (r *run) send(docker *command.DockerCli, verb dockerVerb, args []string, kind project.ServiceChange) ([]serviceWrite, error) {
	flags := r.cmd.Flags()
	r.detach, _ = flags.GetBool("detach")
	r.quiet, _ = flags.GetBool("quiet") // Scale has no such flag.
	if err := flags.Set("detach", "true"); err != nil {
		return nil, err
	}

	recorder := &writeRecorder{APIClient: docker.Client(), kind: kind}
	if err := command.WithAPIClient(recorder)(docker); err != nil {
		return nil, err
	}
	err := verb(r.cmd, args)

	return recorder.writes, errors.Join(err, command.WithAPIClient(recorder.APIClient)(docker))
}

// writeRecorder sits between Docker's command and the daemon. Each of those commands inspects a service right before it updates it.
type writeRecorder struct {
	client.APIClient
	kind   project.ServiceChange
	next   serviceWrite
	writes []serviceWrite
}

func (c *writeRecorder) ServiceInspect(ctx context.Context, ref string, o client.ServiceInspectOptions) (client.ServiceInspectResult, error) {
	result, err := c.APIClient.ServiceInspect(ctx, ref, o)
	c.next = writeOf(c.kind, result.Service) // now, because the command edits the spec in place
	return result, err
}

func (c *writeRecorder) ServiceUpdate(ctx context.Context, id string, o client.ServiceUpdateOptions) (client.ServiceUpdateResult, error) {
	if c.next.wouldOnlyRetry(&o.Spec) {
		c.next.isSkipped = true
		c.writes = append(c.writes, c.next)
		return client.ServiceUpdateResult{Warnings: c.next.warningsOfSkip(&o.Spec)}, nil
	}

	result, err := c.APIClient.ServiceUpdate(ctx, id, o)
	if err == nil {
		c.writes = append(c.writes, c.next)
	}
	return result, err
}

func (c *writeRecorder) ServiceCreate(ctx context.Context, o client.ServiceCreateOptions) (client.ServiceCreateResult, error) {
	result, err := c.APIClient.ServiceCreate(ctx, o)
	if err == nil {
		write := writeOf(c.kind, swarm.Service{ID: result.ID, Spec: o.Spec})
		write.name = cmp.Or(write.name, result.ID)
		c.writes = append(c.writes, write)
	}
	return result, err
}
