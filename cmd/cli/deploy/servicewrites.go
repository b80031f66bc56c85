package deploy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/runtime/errkind"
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

	// Scale writes once for each argument. A repeat for one service must not write the others again.
	edits := [][]string{args}
	if kind == project.ServiceScale {
		edits = slices.Collect(slices.Chunk(args, 1))
	}

	var writes []serviceWrite
	var errs []error
	for _, args := range edits {
		written, err := editService(r.cmd, docker, kind, func() error { return verb(r.cmd, args) })
		writes = append(writes, written...)
		errs = append(errs, err)
	}
	return writes, errors.Join(errs...)
}

// editService runs an edit that reads and writes one service through docker's client, and runs it again if its write has lost a race.
// Each run applies the user's change to what it has read itself.
func editService(cmd *cobra.Command, docker *command.DockerCli, kind project.ServiceChange, edit func() error) ([]serviceWrite, error) {
	recorder := &writeRecorder{APIClient: docker.Client(), kind: kind}
	recorder.allowed, _ = cmd.Flags().GetStringArray("allow") // Only scale has that flag.

	// Only the notes of the last run are true of what was written.
	var notes bytes.Buffer
	stderr := cmd.ErrOrStderr()
	cmd.SetErr(&notes)

	err := daemon.RunUntilInSequence(cmd, func() error {
		notes.Reset()

		// This also drops the wrappers that the flags of the last run have put around the client.
		if err := command.WithAPIClient(recorder)(docker); err != nil {
			return err
		}
		return edit()
	})

	cmd.SetErr(stderr)
	_, _ = notes.WriteTo(stderr)
	return recorder.writes, errors.Join(err, command.WithAPIClient(recorder.APIClient)(docker))
}

// writeRecorder sits between Docker's command and the daemon. Each of those commands inspects a service right before it updates it.
type writeRecorder struct {
	client.APIClient
	kind   project.ServiceChange
	next   serviceWrite
	writes []serviceWrite
	// allowed has the services that --allow names.
	allowed []string

	// The service's current and previous spec, as the first and the last inspection have found them.
	firstSpecs, lastSpecs []byte
}

func (c *writeRecorder) ServiceInspect(ctx context.Context, ref string, o client.ServiceInspectOptions) (client.ServiceInspectResult, error) {
	result, err := c.APIClient.ServiceInspect(ctx, ref, o)
	c.next = writeOf(c.kind, result.Service) // now, because the command edits the spec in place

	c.lastSpecs, _ = json.Marshal([]*swarm.ServiceSpec{&result.Service.Spec, result.Service.PreviousSpec}) // They came as JSON.
	if c.firstSpecs == nil {
		c.firstSpecs = c.lastSpecs
	}
	return result, err
}

func (c *writeRecorder) ServiceUpdate(ctx context.Context, id string, o client.ServiceUpdateOptions) (client.ServiceUpdateResult, error) {
	// The progress of an update gives a service new versions too, and must not block a rollback. But a new spec is not what the user saw.
	if o.Rollback == "previous" && !bytes.Equal(c.firstSpecs, c.lastSpecs) {
		return client.ServiceUpdateResult{}, errkind.Conflict(
			`service %s has changed meanwhile, so nothing was rolled back: choose a revision of "skein service history %[1]s", and pass it to "skein service rollback --to"`, c.next.name)
	}

	if c.next.wouldOnlyRetry(&o.Spec) {
		c.next.isSkipped = true
		c.writes = append(c.writes, c.next)
		return client.ServiceUpdateResult{Warnings: c.next.warningsOfSkip(&o.Spec)}, nil
	}

	if slices.Contains(c.allowed, o.Spec.Name) {
		labels := map[string]string{volume.LabelAllow: o.Spec.Name}
		maps.Copy(labels, o.Spec.Labels)
		o.Spec.Labels = labels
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
