package deploy

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/folder"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/runtime/backoff"
)

// This file has "stack stop" and "stack start". After one request the leader does the work, and the command only watches.

const stopPoll = 250 * time.Millisecond

func stopCommand(c daemon.Client) *cobra.Command {
	return &cobra.Command{
		Use: "stop STACK", Short: "End the tasks of a stack, and keep everything else", Args: needsAppName,
		Long: "End the tasks of a stack, dependents first, and keep everything else. Only \"skein stack start\" brings them back.\n" +
			"Ctrl-C only detaches: the stop continues.",
		RunE: func(cmd *cobra.Command, args []string) error { return newRun(c, cmd).stopStack(args[0]) },
	}
}

func startCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "start [OPTIONS] STACK", Short: "Start a stopped stack, and wait until it serves", Args: needsAppName,
		Long: "Start a stopped stack with the same version, replicas and data, and wait until it serves.\n" +
			"Ctrl-C and the timeout only end the wait: the start continues.",
	}
	timeout := cmd.Flags().Duration("timeout", 10*time.Minute, "Fail if the stack does not serve after this time")

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *timeout <= 0 {
			return errors.New("--timeout needs a duration above 0, such as 5m")
		}
		return newRun(c, cmd).startStack(args[0], *timeout)
	}
	return cmd
}

// needsAppName only suggests the folder's app, because a stop in the wrong folder would be an outage.
func needsAppName(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return cobra.ExactArgs(1)(cmd, args)
	}

	name := cmp.Or(folder.OnlyName(cmd.Context()), "NAME")
	message := fmt.Sprintf("Name the app: skein stack %s %s", cmd.Name(), printable.Line(name))
	return errors.New(message)
}

func (r *run) stopStack(stack string) error {
	progress, err := r.requestSwitch(stack, "stop")
	if err != nil {
		return err
	}

	printed := map[string]string{}
	for {
		if progress.Stopped == nil {
			return fmt.Errorf(`stack %s is not stopped: somebody has started it meanwhile. See: skein status %[1]s`, stack)
		}

		r.warn(progress.Warnings)
		r.printChangedStates(printed, progress.Services, describeStop)
		if !slices.ContainsFunc(progress.Services, isUnfinished) {
			break
		}

		if progress, err = r.nextProgress(stack); err != nil {
			return err
		}
	}

	fmt.Fprintf(r.log(), "Stack %s is stopped. To start it again: skein stack start %[1]s\n", printable.Line(stack))
	return nil
}

func (r *run) startStack(stack string, timeout time.Duration) error {
	deadline := time.Now().Add(timeout)
	progress, err := r.requestSwitch(stack, "start")
	if err != nil {
		return err
	}
	r.warn(progress.Warnings)

	printed := map[string]string{}
	for {
		if stop := progress.Stopped; stop != nil {
			return fmt.Errorf("stack %s did not start: %s has stopped it meanwhile", stack, printable.Line(stop.By))
		}

		r.printChangedStates(printed, progress.Services, describeStart)
		if !slices.ContainsFunc(progress.Services, isUnfinished) {
			break
		}

		if slices.ContainsFunc(progress.Services, func(p project.Progress) bool { return p.State == project.Failed }) {
			return startFailure(stack, "failed to start", progress.Services)
		}
		if time.Now().After(deadline) {
			return startFailure(stack, fmt.Sprint("does not serve after ", timeout), progress.Services)
		}

		if progress, err = r.nextProgress(stack); err != nil {
			return err
		}
	}

	fmt.Fprintf(r.log(), "Stack %s is running.\n", printable.Line(stack))
	r.showAddresses(project.Deploy{Stack: stack, Verdict: project.Verdict{State: project.Running}}) // No route is new, so none is tested.
	return nil
}

// requestSwitch asks for a stop or a start. The request is repeated only until a leader has answered it: after that, it could undo what
// somebody else has asked for.
func (r *run) requestSwitch(stack, verb string) (progress project.StopProgress, _ error) {
	if stack == "" {
		return progress, errors.New(`the name of the stack is empty: "skein status" lists the apps`)
	}
	// A path would lead to no route, and so to the error "page not found".
	if strings.Contains(stack, "/") || stack == "." || stack == ".." {
		return progress, fmt.Errorf(`%q is a path, not the name of a stack: "skein status" lists the apps`, stack)
	}

	err := r.retryRead(func() error { return r.Ask(r.cmd, http.MethodPost, stackPath(stack, verb), nil, &progress) })
	return progress, err
}

func (r *run) nextProgress(stack string) (progress project.StopProgress, _ error) {
	if err := backoff.Sleep(r.cmd.Context(), stopPoll); err != nil {
		return progress, err
	}

	err := r.persist(http.MethodGet, stackPath(stack, "stop"), nil, &progress)
	return progress, err
}

func isUnfinished(p project.Progress) bool { return p.State != project.Succeeded }

// printChangedStates keeps the last text of each service in printed.
func (r *run) printChangedStates(printed map[string]string, services []project.Progress, textOf func(project.Progress) string) {
	width := 0
	for _, p := range services {
		width = max(width, len(p.Name))
	}

	// Those that have finished come first, since they gave the others their turn.
	finished := slices.DeleteFunc(slices.Clone(services), isUnfinished)
	for _, p := range slices.Concat(finished, services) {
		// Every service begins by waiting, even one that has nothing to wait for.
		text := textOf(p)
		if p.State == project.Waiting || text == printed[p.Name] {
			continue
		}

		printed[p.Name] = text
		fmt.Fprintf(r.log(), "  %-*s  %s\n", width, printable.Line(p.Name), printable.Line(text))
	}
}

func describeStop(p project.Progress) string {
	text := "stopping"
	if p.State == project.Succeeded {
		text = "stopped"
	}
	return strings.TrimSuffix(text+": "+p.Detail, ": ")
}

func describeStart(p project.Progress) string {
	text := "starting"
	switch {
	case p.State == project.Failed:
		return "failed" // The command's error has the cause.
	case p.State == project.Succeeded && p.Wanted == 0:
		text = "no task to start"
	case p.State == project.Succeeded:
		text = fmt.Sprintf("%d/%d ready", p.Ready, p.Wanted)
	}
	return strings.TrimSuffix(text+": "+p.Detail, ": ")
}

// startFailure names each service that does not serve, with its cause.
func startFailure(stack, outcome string, services []project.Progress) error {
	var causes strings.Builder
	for _, p := range services {
		if isUnfinished(p) {
			cause := cmp.Or(p.Detail, fmt.Sprintf("%d of %d tasks are ready", p.Ready, p.Wanted))
			fmt.Fprintf(&causes, "  %s\n", printable.Line(p.Name+": "+cause))
		}
	}

	return fmt.Errorf("stack %s %s:\n%sIt is no longer stopped, so you can deploy it or roll it back. See: skein why %[1]s", stack, outcome, causes.String())
}
