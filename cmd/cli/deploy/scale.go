package deploy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/service"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/runtime/backoff"
)

// ExtendServiceScale has Docker's service scale wait for the tasks that it removes, before its progress display may say "converged".
func ExtendServiceScale(c daemon.Client, docker *command.DockerCli, cmd *cobra.Command) {
	scale := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		detach, _ := cmd.Flags().GetBool("detach")
		scaled := &updatedServices{APIClient: docker.Client()}
		if err := command.WithAPIClient(scaled)(docker); err != nil {
			return err
		}
		_ = cmd.Flags().Set("detach", "true") // it has the flag
		errs := []error{scale(cmd, args)}
		r := newRun(c, cmd)
		for i, name := range scaled.names {
			if !detach {
				r.ReadAhead(cmd, daemon.Reads(survivalPath(name), "/services/"+name, tasksPath("service", scaled.ids[i]))...)
			}
			r.noteColocation(name)
			if detach {
				continue
			}

			confirmed, err := r.awaitScaleDown(name)
			if err == nil {
				quiet := !confirmed
				err = service.WaitOnService(cmd.Context(), withoutRepeats(docker), name, quiet)
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", name, err))
				continue
			}
			r.noteColocation(name) // A service that had no replicas has a forecast only now.
		}
		return errors.Join(errs...)
	}
}

// updatedServices notes which services Docker's command has changed.
type updatedServices struct {
	client.APIClient
	names, ids []string
}

func (u *updatedServices) ServiceUpdate(ctx context.Context, id string, o client.ServiceUpdateOptions) (client.ServiceUpdateResult, error) {
	result, err := u.APIClient.ServiceUpdate(ctx, id, o)
	if err == nil {
		u.names = append(u.names, o.Spec.Name)
		u.ids = append(u.ids, id)
	}
	return result, err
}

// awaitScaleDown waits until a service has no more tasks than it asks for. confirmed is false if some are left on nodes that are down.
func (r *run) awaitScaleDown(name string) (confirmed bool, _ error) {
	for announced := false; ; announced = true {
		surplus, err := r.surplusTasks(name)
		if err != nil || len(surplus) == 0 {
			return err == nil, err
		}
		var nodes []swarm.Node
		if err := r.read(http.MethodGet, "/nodes", nil, &nodes); err != nil && !errdefs.IsPermissionDenied(err) {
			return false, err
		}
		down := map[string]bool{}
		for _, node := range nodes {
			down[node.ID] = node.Status.State == swarm.NodeStateDown
		}
		if !slices.ContainsFunc(surplus, func(t swarm.Task) bool { return !down[t.NodeID] }) {
			r.warn([]string{fmt.Sprintf(`warning: removed tasks of %s may still run on nodes that are down, until those return: see "skein service ps %[1]s"`, name)})
			return false, nil
		}
		if !announced {
			fmt.Fprintf(r.log(), "Waiting for the removed tasks of %s to end.\n", name)
		}
		if err := backoff.Sleep(r.cmd.Context(), taskPoll); err != nil {
			return false, err
		}
	}
}

// surplusTasks returns the tasks that a scale-down has yet to end. Until the managers have chosen them, it could be any.
func (r *run) surplusTasks(name string) ([]swarm.Task, error) {
	var svc swarm.Service
	if err := r.read(http.MethodGet, "/services/"+name, nil, &svc); err != nil {
		return nil, err
	}
	mode := svc.Spec.Mode.Replicated
	if mode == nil || mode.Replicas == nil {
		return nil, nil
	}
	tasks, err := r.liveTasks("service", svc.ID)
	var removed []swarm.Task
	keptSlots := map[int]bool{}
	for _, t := range tasks {
		if t.DesiredState == swarm.TaskStateRemove {
			removed = append(removed, t)
		} else {
			keptSlots[t.Slot] = true
		}
	}
	if uint64(len(keptSlots)) > *mode.Replicas {
		return tasks, err
	}
	return removed, err
}
