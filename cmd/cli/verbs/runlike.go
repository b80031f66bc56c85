package verbs

import (
	"cmp"
	"context"
	"fmt"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/containerd/errdefs"
	dockercli "github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"skein/cmd/cli/daemon"
	"skein/manager/api"
	"skein/manager/api/oneoff"
	"skein/manager/api/volume"
	"skein/runtime/backoff"
	"skein/runtime/reason"
)

const (
	taskPoll      = 200 * time.Millisecond // Docker's API has no events of tasks
	orphanAge     = 10 * time.Minute       // of an ended job whose client did not remove it
	removeTimeout = 30 * time.Second
	notRun        = 125 // docker run's exit code when the fault is not the command's
)

// AddRunLike adds run --like, which runs a command as a job of one task.
func AddRunLike(d daemon.Client, c *cobra.Command) {
	like := c.Flags().String("like", "", "Run COMMAND as one task with the image, environment, networks, secrets and volumes of this service; name no IMAGE")
	c.Short = "Run a command like a service (--like), or a new container"
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed("like") {
			return run(cmd, args)
		}
		code, err := runLike(d, cmd, *like, args)
		if err != nil {
			return dockercli.StatusError{Cause: err, StatusCode: notRun}
		}
		if code != 0 {
			return dockercli.StatusError{StatusCode: code}
		}
		return nil
	}
}

func runLike(d daemon.Client, cmd *cobra.Command, service string, command []string) (int, error) {
	if err := onlyFlags(cmd, "like", "env", "entrypoint", "user", "workdir", "rm", "interactive", "tty", "no-tty"); err != nil {
		return 0, err
	}
	cli, err := d.Docker(cmd)
	if err != nil {
		return 0, err
	}
	console, err := newJobConsole(d, cmd, cli)
	if err != nil {
		return 0, err
	}
	if console.interactive && console.tty {
		// A shell whose window was closed would wait for input for ever, so its job is removed then too.
		untilHangup, stop := signal.NotifyContext(cmd.Context(), syscall.SIGHUP)
		defer stop()
		cmd.SetContext(untilHangup)
	}
	ctx, docker := cmd.Context(), cli.Client()
	model, err := docker.ServiceInspect(ctx, service, client.ServiceInspectOptions{})
	if err != nil {
		return 0, err
	}
	removeOrphanedJobs(ctx, docker)
	spec := jobLike(model.Service.Spec, command)
	override(spec.TaskTemplate.ContainerSpec, cmd.Flags())
	console.prepare(&spec.TaskTemplate)
	job, err := docker.ServiceCreate(context.WithoutCancel(ctx), client.ServiceCreateOptions{Spec: spec}) // only its answer says what to remove
	if err != nil {
		return 0, err
	}

	keepsJob := false
	defer func() {
		if keepsJob {
			fmt.Fprintf(cli.Err(), "Read its log within %.0f minutes: skein service logs --raw %s\n", orphanAge.Minutes(), spec.Name)
			return
		}

		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
		defer cancel()
		if _, err := docker.ServiceRemove(ctx, job.ID, client.ServiceRemoveOptions{}); err != nil && !errdefs.IsNotFound(err) {
			fmt.Fprintf(cli.Err(), "WARNING: remove the job with \"skein service rm %s\": %v\n", spec.Name, err)
		}
	}()

	if err := console.connect(job.ID); err != nil {
		return 0, err
	}
	task, err := awaitTask(ctx, cli, job.ID, taskEnded)
	if err != nil {
		return 0, err
	}

	lost := console.lostOutput()
	if task.Status.State == swarm.TaskStateComplete {
		if lost != nil {
			keepsJob = console.hasUnreadLog()
			return 0, fmt.Errorf("the command has succeeded, but its output may be incomplete: %w", lost)
		}
		return 0, nil
	}
	if s := task.Status.ContainerStatus; s != nil && s.ExitCode > 0 {
		ended := api.Task{Task: task}
		_ = d.Get(cmd, "/tasks/"+task.ID, &ended) // for its reason, which Docker's client drops
		if code := ended.Reason.Code; code != reason.Exited && code != reason.OutOfMemory {
			fmt.Fprintln(cli.Err(), cmp.Or(task.Status.Err, "the command was stopped"))
		} else if lost != nil {
			keepsJob = console.hasUnreadLog()
			fmt.Fprintln(cli.Err(), "WARNING: the output may be incomplete:", lost)
		}
		return s.ExitCode, nil
	}
	return 0, fmt.Errorf("task %s: %s: %s", task.ID, task.Status.State, cmp.Or(task.Status.Err, task.Status.Message))
}

// jobLike is a job that runs a command once. It has nothing by which clients or proxies would take it for the service (ports, aliases,
// labels). The managers run it on the node of its volumes.
func jobLike(model swarm.ServiceSpec, command []string) swarm.ServiceSpec {
	task, cs := model.TaskTemplate, *model.TaskTemplate.ContainerSpec
	labels := map[string]string{oneoff.Label: model.Name}
	if stack, ok := model.Labels[api.StackLabel]; ok {
		labels[api.StackLabel] = stack
	}
	cs.Args, cs.Labels, cs.TTY, cs.OpenStdin = command, labels, false, false
	cs.Healthcheck = &container.HealthConfig{Test: []string{"NONE"}}
	cs.Mounts = slices.DeleteFunc(slices.Clone(cs.Mounts), func(m mount.Mount) bool { return isOnlyForReplicas(m, model.TaskTemplate.ContainerSpec) })
	task.ContainerSpec, task.Networks = &cs, nil
	for _, n := range model.TaskTemplate.Networks {
		task.Networks = append(task.Networks, swarm.NetworkAttachmentConfig{Target: n.Target})
	}
	task.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionNone}
	return swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Name: fmt.Sprintf("%.50s-run-%.8s", model.Name, api.NewID()), Labels: labels},
		TaskTemplate: task,
		Mode:         swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}},
	}
}

// isOnlyForReplicas reports whether a one-off command must do without a mount of its service: a volume of which each replica has its own,
// or the files of a database, on which the command could start a second server. The leader also leaves out those of a database that
// only its entrypoint tells.
func isOnlyForReplicas(m mount.Mount, service *swarm.ContainerSpec) bool {
	isNamedVolume := m.Type == mount.TypeVolume && m.Source != ""
	return isNamedVolume && volume.IsTemplate(m.Source) || volume.ExposesDatabase(m, service, volume.Program{})
}

// override applies the flags of docker run that go with --like.
func override(cs *swarm.ContainerSpec, flags *pflag.FlagSet) {
	flags.Visit(func(f *pflag.Flag) {
		switch value := f.Value.String(); f.Name {
		case "entrypoint":
			if cs.Command = []string{value}; value == "" {
				cs.Command, cs.Args = cs.Args, nil
			}
		case "user":
			cs.User = value
		case "workdir":
			cs.Dir = value
		case "env":
			for _, pair := range f.Value.(*opts.ListOpts).GetSlice() {
				name, _, _ := strings.Cut(pair, "=")
				cs.Env = append(slices.DeleteFunc(cs.Env, func(old string) bool { return strings.HasPrefix(old, name+"=") }), pair)
			}
		}
	})
}

func taskStarted(t swarm.Task) bool { return t.Status.State == swarm.TaskStateRunning || taskEnded(t) }

func taskEnded(t swarm.Task) bool {
	return slices.Contains([]swarm.TaskState{
		swarm.TaskStateComplete, swarm.TaskStateFailed, swarm.TaskStateRejected, swarm.TaskStateShutdown, swarm.TaskStateOrphaned,
	}, t.Status.State)
}

func tasksOf(ctx context.Context, docker client.APIClient, job string) ([]swarm.Task, error) {
	list, err := docker.TaskList(ctx, client.TaskListOptions{Filters: client.Filters{}.Add("service", job)})
	return list.Items, err
}

// awaitTask waits until the job's task has reached a state, and says why it waits. It sits out an election or a restart of the daemon:
// giving up would end the task.
func awaitTask(ctx context.Context, cli command.Cli, job string, reached func(swarm.Task) bool) (swarm.Task, error) {
	for said := ""; ; {
		tasks, err := tasksOf(ctx, cli.Client(), job)
		if i := slices.IndexFunc(tasks, reached); i >= 0 {
			return tasks[i], nil
		}
		if err == nil && len(tasks) == 0 { // not yet, or the job was removed
			_, err = cli.Client().ServiceInspect(ctx, job, client.ServiceInspectOptions{})
		}
		why := ""
		switch {
		case ctx.Err() != nil:
			return swarm.Task{}, ctx.Err()
		case errdefs.IsUnavailable(err) || client.IsErrConnectionFailed(err):
			why = err.Error()
		case errdefs.IsNotFound(err):
			return swarm.Task{}, fmt.Errorf("the command's job or its stack was removed: %w", err)
		case err != nil:
			return swarm.Task{}, err
		case len(tasks) > 0 && tasks[0].DesiredState == swarm.TaskStateShutdown:
			why = "the task was told to stop, and its node has not reported the end yet. If that node is lost, press Ctrl-C"
		case len(tasks) > 0:
			why = tasks[0].Status.Err
		}
		if why != "" && why != said {
			fmt.Fprintln(cli.Err(), "waiting:", why)
			said = why
		}
		if err := backoff.Sleep(ctx, taskPoll); err != nil {
			return swarm.Task{}, err
		}
	}
}

// removeOrphanedJobs removes the ended jobs of clients that were killed. What fails is left to the next run.
func removeOrphanedJobs(ctx context.Context, docker client.APIClient) {
	jobs, _ := docker.ServiceList(ctx, client.ServiceListOptions{Filters: client.Filters{}.Add("label", oneoff.Label)})
	inUse := func(t swarm.Task) bool { return !taskEnded(t) || time.Since(t.UpdatedAt) < orphanAge }
	for _, job := range jobs.Items {
		if tasks, _ := tasksOf(ctx, docker, job.ID); len(tasks) > 0 && !slices.ContainsFunc(tasks, inUse) {
			_, _ = docker.ServiceRemove(ctx, job.ID, client.ServiceRemoveOptions{})
		}
	}
}
