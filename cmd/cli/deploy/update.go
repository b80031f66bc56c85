package deploy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/stack"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// errEnough ends Docker's command early.
var errEnough = errors.New("the update is over")

// ExtendServiceUpdate gives Docker's service update the exit codes of a deploy, and --plan.
func ExtendServiceUpdate(c daemon.Client, docker *command.DockerCli, cmd *cobra.Command) {
	u := &updater{run: newRun(c, cmd).withCredentialsFlag()}
	dockerUpdate := cmd.RunE
	cmd.Flags().BoolVar(&u.planOnly, "plan", false, "Show what would be done, and do nothing")
	cmd.MarkFlagsMutuallyExclusive("plan", "rollback")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if u.run.credentials && !u.planOnly {
			return errors.New("--show-credentials needs --plan")
		}
		// A rollback that the user asks for is a success, so it must not get the exit code of a deploy that was rolled back.
		if rollback, _ := cmd.Flags().GetBool("rollback"); rollback {
			return dockerUpdate(cmd, args)
		}
		u.APIClient = docker.Client()
		if err := command.WithAPIClient(u)(docker); err != nil {
			return err
		}
		err := dockerUpdate(cmd, args)
		if u.planOnly && errors.Is(err, errEnough) {
			return u.run.showPlan(u.plan)
		}
		if detach, _ := cmd.Flags().GetBool("detach"); detach || !u.sent || cmd.Context().Err() != nil {
			return err
		}
		return u.conclude(err)
	}
}

// Restart replaces a service's tasks as an update does, and waits for the verdict.
func Restart(c daemon.Client, cmd *cobra.Command, id string) error {
	docker, err := c.Docker(cmd)
	if err != nil {
		return err
	}
	u := &updater{run: newRun(c, cmd), APIClient: docker.Client()}
	if _, err := u.ServiceInspect(cmd.Context(), id, client.ServiceInspectOptions{}); err != nil {
		return err
	}
	next := client.ServiceUpdateOptions{Version: u.before.Version, Spec: u.before.Spec}
	next.Spec.TaskTemplate.ForceUpdate++
	if _, err := u.ServiceUpdate(cmd.Context(), id, next); err != nil {
		return err
	}
	return u.conclude(nil)
}

// updater sits between Docker's command and the daemon.
type updater struct {
	client.APIClient
	run            *run
	before         swarm.Service
	sent, planOnly bool
	plan           project.Plan
	verdict        project.Verdict
}

func (u *updater) verdictPath() string {
	return "/skein/updates/" + u.before.ID + "?since=" + url.QueryEscape(u.before.UpdatedAt.Format(time.RFC3339Nano))
}

// ServiceInspect ends Docker's progress bars after a rollback, before they say "converged".
func (u *updater) ServiceInspect(ctx context.Context, id string, o client.ServiceInspectOptions) (client.ServiceInspectResult, error) {
	r, err := u.APIClient.ServiceInspect(ctx, id, o)
	if !u.sent {
		u.before = r.Service
		return r, err
	}
	status := r.Service.UpdateStatus
	if status == nil || status.State != swarm.UpdateStateRollbackCompleted {
		return r, err
	}
	// The status may be left from an earlier update. Only the verdict tells whether this one was rolled back.
	verdictErr := u.run.Get(u.run.cmd, u.verdictPath(), &u.verdict)
	if verdictErr == nil && u.verdict.State == project.RolledBack {
		return r, errEnough
	}
	return r, err
}

func (u *updater) ServiceUpdate(ctx context.Context, id string, o client.ServiceUpdateOptions) (r client.ServiceUpdateResult, err error) {
	if !u.planOnly {
		r, err = u.APIClient.ServiceUpdate(ctx, id, o)
		u.sent = err == nil
		return r, err
	}
	if task := &o.Spec.TaskTemplate; o.QueryRegistry {
		if _, err := stack.PinImage(ctx, u, task, task.ContainerSpec.Image, o.EncodedRegistryAuth); err != nil {
			fmt.Fprintln(u.run.cmd.ErrOrStderr(), "warning:", printable.Line(err.Error()))
		}
	}
	if err := u.run.post(u.run.shown("/skein/updates/"+id+"/plan"), o.Spec, &u.plan); err != nil {
		return r, err
	}
	return r, errEnough
}

// conclude waits for the verdict. Where the cluster has none, the result of Docker's command stands.
func (u *updater) conclude(dockerErr error) error {
	for !u.verdict.State.Done() {
		err := u.run.persist(http.MethodGet, u.verdictPath()+"&wait=1", nil, &u.verdict)
		if tooOld(err) || errdefs.IsPermissionDenied(err) {
			return dockerErr
		}
		if err != nil {
			return err
		}
	}
	if u.verdict.State == project.Succeeded {
		return nil
	}
	if errors.Is(dockerErr, errEnough) {
		dockerErr = nil
	}
	return errors.Join(dockerErr, u.run.failure(fmt.Sprintf("Update of service %s %s", u.before.Spec.Name, u.verdict.State), u.verdict), u.adviceIfPaused())
}

// adviceIfPaused returns the way out of a paused update, as the last line of the command's error.
func (u *updater) adviceIfPaused() error {
	now, err := u.APIClient.ServiceInspect(u.run.cmd.Context(), u.before.ID, client.ServiceInspectOptions{})

	status := now.Service.UpdateStatus
	if err == nil && status != nil && status.State == swarm.UpdateStatePaused {
		return fmt.Errorf("the update is paused; to roll it back, run: skein service rollback %s", u.before.Spec.Name)
	}
	return nil
}
