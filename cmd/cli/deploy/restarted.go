package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/volumes"
	"skein/manager/api/project"
	"skein/runtime/backoff"
)

// lastLookLimit bounds the requests that explain why a wait has timed out.
const lastLookLimit = 5 * time.Second

// AwaitRestarted waits until the replicas of a service run again, after the managers have told its tasks to end. It prints no progress.
// The command's context bounds it. Its error says why the service is not back, and is a volumes.FailingError if it keeps failing.
func AwaitRestarted(c daemon.Client, cmd *cobra.Command, name string) error {
	docker, err := c.Docker(cmd)
	if err != nil {
		return err
	}
	return newRun(c, cmd).awaitRestarted(docker, name)
}

func (r *run) awaitRestarted(docker command.Cli, name string) error {
	var services []swarm.Service
	if err := r.Get(r.cmd, "/services?status=true&"+filterBy("name", name), &services); err != nil {
		return fmt.Errorf("its state cannot be read: %w", err)
	}
	i := slices.IndexFunc(services, func(s swarm.Service) bool { return s.Spec.Name == name })
	if i < 0 {
		return nil
	}

	// A scale to the same count is judged by all replicas, and a task that was told to end is none.
	service := services[i]
	w := &serviceWait{run: r, docker: docker, write: writeOf(project.ServiceScale, service)}
	wantsNoTask := service.Spec.Mode.Replicated != nil && service.ServiceStatus != nil && service.ServiceStatus.DesiredTasks == 0
	if w.write.isJob || wantsNoTask {
		return nil
	}

	// Crashes on the former data say nothing about the new. Without this list, all count.
	var earlier []swarm.Task
	_ = r.Get(r.cmd, "/tasks?"+filterBy("service", service.ID), &earlier)

	err := w.awaitReplicas()
	if err != nil && errors.Is(r.cmd.Context().Err(), context.DeadlineExceeded) {
		return w.explainTimeout(earlier)
	}
	return err
}

func filterBy(key, value string) string {
	return url.Values{"filters": {fmt.Sprintf(`{%q:{%q:true}}`, key, value)}}.Encode()
}

func (w *serviceWait) awaitReplicas() error {
	ctx := w.run.cmd.Context()
	err := w.ask("")
	if w.run.getsNoVerdict(err) {
		bars := startBars(ctx, w.docker, w.write.id, true)
		defer bars.close()
		return bars.decide()
	}

	for ; err == nil; err = w.ask("&wait=1") {
		switch verdict := w.verdict; {
		case !verdict.State.Done():
			continue
		case verdict.Ready >= verdict.Wanted:
			return nil
		case verdict.State == project.Failed && verdict.Cause != nil:
			return volumes.FailingError{Cause: verdict.Cause.Message}
		}

		// The verdict does not wait for all replicas during an unfinished update, nor for an unhealthy one.
		if err := backoff.Sleep(ctx, retryPause); err != nil {
			return err
		}
	}
	return err
}

// explainTimeout returns nil if all replicas run, and only a long monitor period has kept the verdict open. earlier are the tasks
// as the wait has found them.
func (w *serviceWait) explainTimeout(earlier []swarm.Task) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.run.cmd.Context()), lastLookLimit)
	defer cancel()
	cmd := *w.run.cmd // The client takes its deadline from the command.
	cmd.SetContext(ctx)

	// A task that keeps crashing may be running at this moment, so the verdict alone does not tell.
	var tasks []swarm.Task
	if err := w.run.Get(&cmd, "/tasks?"+filterBy("service", w.write.id), &tasks); err != nil {
		return fmt.Errorf("its state cannot be read: %w", err)
	}
	if failure := latestFailure(tasks); failure != "" {
		if keepsFailing(earlier, tasks) {
			return volumes.FailingError{Cause: failure}
		}
		return errors.New(failure)
	}

	var verdict project.ServiceVerdict
	err := w.run.Get(&cmd, w.write.verdictPath(), &verdict)
	switch {
	case err != nil:
		return errors.New("not all of its tasks run yet")
	case verdict.Ready >= verdict.Wanted:
		return nil
	case len(verdict.Warnings) > 0:
		return errors.New(verdict.Warnings[0])
	}
	return errors.New(cmp.Or(verdict.Waiting, fmt.Sprintf("%d of %d replicas are ready", verdict.Ready, verdict.Wanted)))
}

// keepsFailing reports whether tasks have failed during the wait: several, or one whose place no other has taken.
func keepsFailing(earlier, tasks []swarm.Task) bool {
	failures := 0
	isAnyUnderWay := false
	for _, t := range tasks {
		hadFailed := slices.ContainsFunc(earlier, func(e swarm.Task) bool { return e.ID == t.ID && hasFailed(e.Status) })
		if hasFailed(t.Status) && !hadFailed {
			failures++
		}
		if t.Status.State == swarm.TaskStateStarting || t.Status.State == swarm.TaskStateRunning {
			isAnyUnderWay = true
		}
	}
	return failures > 1 || failures == 1 && !isAnyUnderWay
}

// latestFailure describes the task that has ended last, if that has failed. The tasks that a restart ends have not.
func latestFailure(tasks []swarm.Task) string {
	var last swarm.TaskStatus
	for _, t := range tasks {
		hasEnded := t.Status.State == swarm.TaskStateShutdown || hasFailed(t.Status)
		if hasEnded && t.Status.Timestamp.After(last.Timestamp) {
			last = t.Status
		}
	}
	if !hasFailed(last) {
		return ""
	}

	if container := last.ContainerStatus; container != nil && container.ExitCode > 0 {
		return fmt.Sprintf("its last task has failed (exit code %d)", container.ExitCode)
	}
	return "its last task has failed: " + cmp.Or(last.Err, last.Message)
}

func hasFailed(status swarm.TaskStatus) bool {
	return status.State == swarm.TaskStateFailed || status.State == swarm.TaskStateRejected
}
