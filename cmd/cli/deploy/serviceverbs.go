package deploy

import (
	"context"
	"errors"
	"fmt"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/stack"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/rollout"
)

// ExtendServiceCreate has Docker's service create end by the managers' verdict.
func ExtendServiceCreate(c daemon.Client, docker *command.DockerCli, cmd *cobra.Command) {
	create := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r := newRun(c, cmd)
		writes, err := r.send(docker, create, args, project.ServiceCreate)
		if err != nil || r.detach {
			return err
		}
		return r.awaitService(docker, writes[0], writes[0].id)
	}
}

// ExtendServiceUpdate gives Docker's service update the exit codes of a deploy, and --plan.
func ExtendServiceUpdate(c daemon.Client, docker *command.DockerCli, cmd *cobra.Command) {
	r := newRun(c, cmd).withCredentialsFlag()
	planOnly := cmd.Flags().Bool("plan", false, "Show what would be done, and do nothing")
	cmd.MarkFlagsMutuallyExclusive("plan", "rollback")

	update := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := labelChosenPause(cmd.Flags()); err != nil {
			return err
		}
		if *planOnly {
			return r.planUpdate(docker, update, args)
		}
		if r.credentials {
			return errors.New("--show-credentials needs --plan")
		}

		if rollsBack, _ := cmd.Flags().GetBool("rollback"); rollsBack {
			before, err := docker.Client().ServiceInspect(cmd.Context(), args[0], client.ServiceInspectOptions{})
			if err != nil {
				return err
			}
			if err := r.reviewServiceRollback(before.Service, 0); err != nil {
				return err
			}
		}

		writes, err := r.send(docker, update, args, project.ServiceUpdate)
		if err != nil || r.detach {
			return err
		}

		write := writes[0]
		write.kind = kindOfUpdate(cmd.Flags(), write.replicas)
		return r.awaitService(docker, write, args[0])
	}
}

// labelChosenPause tells the managers that "--update-failure-action pause" is meant, since it looks like their default.
func labelChosenPause(flags *pflag.FlagSet) error {
	const name = "update-failure-action"
	switch {
	case !flags.Changed(name):
		return nil
	case flags.Lookup(name).Value.String() == string(swarm.UpdateFailureActionPause):
		return flags.Set("label-add", rollout.LabelPauses+"=true")
	}
	return flags.Set("label-rm", rollout.LabelPauses)
}

// kindOfUpdate recognizes the flags with which service update is another spelling of rollback or scale.
func kindOfUpdate(flags *pflag.FlagSet, formerReplicas uint64) project.ServiceChange {
	if rollback, _ := flags.GetBool("rollback"); rollback {
		return project.ServiceRollback
	}

	scales, changesMore := false, false
	flags.Visit(func(flag *pflag.Flag) {
		switch flag.Name {
		case "detach", "quiet":
		case "replicas":
			scales = flag.Value.String() != fmt.Sprint(formerReplicas)
		default:
			changesMore = true
		}
	})
	if scales && !changesMore {
		return project.ServiceScale
	}
	return project.ServiceUpdate
}

// ExtendServiceRollback has service rollback end by the managers' verdict. Call it after the command has got --to.
func ExtendServiceRollback(c daemon.Client, docker *command.DockerCli, cmd *cobra.Command) {
	addRollbackYesFlag(cmd)
	rollback := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		before, err := docker.Client().ServiceInspect(cmd.Context(), args[0], client.ServiceInspectOptions{})
		if err != nil {
			return err
		}

		// A rollback to a revision does not go through Docker's client, so send does not see it.
		var toRevision []serviceWrite
		to, _ := cmd.Flags().GetUint64("to")
		if cmd.Flags().Changed("to") {
			toRevision = append(toRevision, writeOf(project.ServiceRollback, before.Service))
		} else if lastGood, isChosen := docker.Client().(*lastGoodClient); isChosen {
			to = lastGood.revisionOf(before.Service.ID)
		}

		r := newRun(c, cmd)
		if err := r.reviewServiceRollback(before.Service, to); err != nil {
			return err
		}

		writes, err := r.send(docker, rollback, args, project.ServiceRollback)
		if err != nil || r.detach {
			return err
		}
		writes = append(writes, toRevision...)
		return r.awaitService(docker, writes[0], args[0])
	}
}

// ExtendServiceScale has Docker's service scale end by the managers' verdicts. One service that fails does not keep it from the others.
func ExtendServiceScale(c daemon.Client, docker *command.DockerCli, cmd *cobra.Command) {
	AddScaleAllowFlag(cmd)
	scale := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r := newRun(c, cmd)
		writes, err := r.send(docker, scale, args, project.ServiceScale)

		errs := []error{err}
		for _, write := range writes {
			if r.detach {
				r.noteColocation(write.name)
				continue
			}

			r.ReadAhead(cmd, daemon.Reads(survivalPath(write.name), write.verdictPath())...)
			r.noteColocation(write.name)
			if err := r.awaitService(withoutRepeats(docker), write, write.name); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", write.name, err))
				continue
			}
			r.noteColocation(write.name) // A service that had no replicas has a forecast only now.
		}
		return errors.Join(errs...)
	}
}

// AddScaleAllowFlag adds --allow to a command that scales.
func AddScaleAllowFlag(cmd *cobra.Command) {
	cmd.Flags().StringArray("allow", nil, "Scale this `SERVICE` although its replicas will not share the files of its anonymous volume")
}

// Restart replaces a service's tasks as an update does, and waits for the verdict.
func Restart(c daemon.Client, cmd *cobra.Command, id string) error {
	docker, err := c.Docker(cmd)
	if err != nil {
		return err
	}

	var write serviceWrite
	err = daemon.UntilInSequence(cmd.Context(), func(ctx context.Context) error {
		before, err := docker.Client().ServiceInspect(ctx, id, client.ServiceInspectOptions{})
		if err != nil {
			return err
		}
		write = writeOf(project.ServiceUpdate, before.Service)

		next := client.ServiceUpdateOptions{Version: before.Service.Version, Spec: before.Service.Spec}
		next.Spec.TaskTemplate.ForceUpdate++
		_, err = docker.Client().ServiceUpdate(ctx, id, next)
		return err
	})
	if err != nil {
		return err
	}

	w := &serviceWait{run: newRun(c, cmd), docker: docker, write: write}
	if w.write.isJob {
		w.write.kind = "" // Nothing would show its crashes here, so they fail it as in a deploy.
	}
	err = w.askUntilDone()
	if errdefs.IsPermissionDenied(err) { // The restart has begun, but the user may not read its verdict.
		return nil
	}
	if err != nil {
		return err
	}
	return w.report()
}

// errPlanned ends Docker's command in place of its write.
var errPlanned = errors.New("the update was only planned")

func (r *run) planUpdate(docker *command.DockerCli, update dockerVerb, args []string) error {
	planner := &updatePlanner{APIClient: docker.Client(), run: r}
	if err := command.WithAPIClient(planner)(docker); err != nil {
		return err
	}
	if err := update(r.cmd, args); !errors.Is(err, errPlanned) {
		return err
	}
	return r.showPlan(planner.plan)
}

// updatePlanner asks for a plan of the update that Docker's command wants to send.
type updatePlanner struct {
	client.APIClient
	run  *run
	plan project.Plan
}

func (u *updatePlanner) ServiceUpdate(ctx context.Context, id string, o client.ServiceUpdateOptions) (r client.ServiceUpdateResult, _ error) {
	if task := &o.Spec.TaskTemplate; o.QueryRegistry {
		if _, err := stack.PinImage(ctx, u, task, task.ContainerSpec.Image, o.EncodedRegistryAuth); err != nil {
			fmt.Fprintln(u.run.cmd.ErrOrStderr(), "warning:", printable.Line(err.Error()))
		}
	}
	if err := u.run.post(u.run.shown("/skein/updates/"+id+"/plan"), o.Spec, &u.plan); err != nil {
		return r, err
	}
	return r, errPlanned
}
