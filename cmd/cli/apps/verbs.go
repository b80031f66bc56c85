// Package apps has the verbs that take a stack or a service by its name alone: status, logs, restart, scale and rollback. They find what is
// meant, and leave the work to the verbs of services and stacks.
package apps

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/deploy"
	"skein/cmd/cli/folder"
	"skein/manager/api"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/spelling"
	"skein/manager/api/volume"
	"skein/runtime/reason"
)

// target is what a name stands for.
type target struct {
	stack    bool
	services []swarm.Service // by name
}

type unknownName struct{ name, hint string }

func (e unknownName) Error() string {
	return fmt.Sprintf(`no stack or service is named %.100q%s: see "skein status"`, e.name, e.hint)
}

// find takes whole names only: these verbs change things.
func find(d daemon.Client, cmd *cobra.Command, name string) (t target, _ error) {
	var all, named []swarm.Service
	if err := d.Get(cmd, "/services", &all); err != nil {
		return t, err
	}
	slices.SortFunc(all, func(a, b swarm.Service) int { return cmp.Compare(a.Spec.Name, b.Spec.Name) })
	var names []string
	for _, s := range all {
		stack := s.Spec.Labels[api.StackLabel]
		if names = append(names, s.Spec.Name, stack); s.Spec.Name == name {
			named = append(named, s)
		} else if stack == name && name != "" {
			t = target{true, append(t.services, s)}
		}
	}
	switch {
	case t.stack && named != nil:
		return t, fmt.Errorf(`both a stack and a service are named %s: use the subcommands of "skein stack" or "skein service"`, name)
	case !t.stack && named == nil:
		return t, unknownName{name, spelling.Hint(name, names)}
	}
	t.services = append(t.services, named...)
	return t, nil
}

// delegate runs another verb with the flags that were given to this one.
func delegate(cmd, to *cobra.Command, args ...string) error {
	if err := copyFlags(cmd, to); err != nil {
		return err
	}
	return to.RunE(to, args)
}

func copyFlags(cmd, to *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if to.Flags().Lookup(f.Name) == nil {
			err = fmt.Errorf("--%s cannot be used with a service", f.Name)
		} else if err == nil {
			err = copyFlag(f, to.Flags())
		}
	})
	to.SetContext(cmd.Context())
	return err
}

func copyFlag(f *pflag.Flag, to *pflag.FlagSet) error {
	values := []string{f.Value.String()}
	if list, isList := f.Value.(pflag.SliceValue); isList {
		values = list.GetSlice()
	}

	for _, value := range values {
		if err := to.Set(f.Name, value); err != nil {
			return err
		}
	}
	return nil
}

// orApp has a verb for containers take the names of apps, where no container has them.
func orApp(d daemon.Client, c *cobra.Command, do func(*cobra.Command, target) error) {
	c.Use = strings.Replace(c.Use, "CONTAINER", "CONTAINER|SERVICE|STACK", 1)
	dockers := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		docker, err := d.Docker(cmd)
		if err != nil {
			return err
		}
		var containers []string
		var errs []error
		for _, name := range args {
			c, failed := docker.Client().ContainerInspect(cmd.Context(), name, client.ContainerInspectOptions{})
			byPrefix := failed == nil && daemon.ByPrefix(name, c.Container.Name)
			if !errdefs.IsNotFound(failed) && !byPrefix {
				containers = append(containers, name)
				continue
			}
			t, err := find(d, cmd, name)
			switch unknown, _ := errors.AsType[unknownName](err); {
			case err == nil:
				errs = append(errs, do(cmd, t))
			case t.stack:
				errs = append(errs, err)
			case failed != nil && reason.Is(err, reason.NoLeader):
				errs = append(errs, err) // The name may well be that of a service.
			case unknown.hint != "" && failed != nil:
				errs = append(errs, fmt.Errorf("%w%s", failed, unknown.hint))
			default:
				containers = append(containers, name)
			}
		}
		if containers != nil {
			errs = append(errs, dockers(cmd, containers))
		}
		return errors.Join(errs...)
	}
}

// ExtendRestart replaces tasks as an update would, one service after the other. The jobs of a stack do not run again.
func ExtendRestart(d daemon.Client, restart *cobra.Command) {
	restart.Short = "Restart containers, services or stacks"
	orApp(d, restart, func(cmd *cobra.Command, t target) error {
		if cmd.Flags().NFlag() > 0 {
			return errors.New("--signal and --timeout cannot be used with a service, which has a stop signal and a grace period of its own")
		}
		for _, s := range t.services {
			if t.stack && isJob(s.Spec) {
				continue
			}
			if err := deploy.Restart(d, cmd, s.ID); err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), printable.Line(s.Spec.Name))
		}
		return nil
	})
}

// ScaleCommand is "scale".
func ScaleCommand(d daemon.Client, serviceScale *cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use: "scale SERVICE|STACK=REPLICAS...", Short: "Set the replicas of a service or stack", Args: cobra.MinimumNArgs(1), ValidArgsFunction: CompleteNames(d),
		Long: "Set the replicas of a service or stack. For a stack, this scales only the services that have a route and write to no volume.\n" +
			"\"skein deploy\" keeps a higher number than the Compose file has, until the file's number changes. It does not keep a lower one.",
	}
	cmd.Flags().BoolP("detach", "d", false, "Do not wait for the tasks")
	deploy.AddScaleAllowFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var pairs []string
		for _, arg := range args {
			name, count, _ := strings.Cut(arg, "=")
			if _, err := strconv.ParseUint(count, 10, 32); err != nil {
				return fmt.Errorf("invalid argument %.100q: want NAME=REPLICAS, as web=3", arg)
			}
			t, err := find(d, cmd, name)
			if err != nil {
				return err
			}
			chosen := slices.DeleteFunc(t.services, func(s swarm.Service) bool {
				return t.stack && (s.Spec.Mode.Replicated == nil || !webTier(s.Spec))
			})
			if len(chosen) == 0 {
				return fmt.Errorf("stack %s has no replicated service with a route and without data of its own: name a service", name)
			}
			for _, s := range chosen {
				pairs = append(pairs, s.Spec.Name+"="+count)
			}
		}
		return delegate(cmd, serviceScale, pairs...)
	}
	return cmd
}

func isJob(spec swarm.ServiceSpec) bool {
	return spec.Mode.ReplicatedJob != nil || spec.Mode.GlobalJob != nil
}

func webTier(spec swarm.ServiceSpec) bool {
	return len(route.LenientOfSpec(&spec)) > 0 && !slices.ContainsFunc(spec.TaskTemplate.ContainerSpec.Mounts, volume.MayKeepWrites)
}

// RollbackCommand is "rollback".
func RollbackCommand(d daemon.Client, docker *command.DockerCli, serviceRollback *cobra.Command) *cobra.Command {
	cmd := deploy.RollbackCommand(d)
	cmd.Use, cmd.Short, cmd.ValidArgsFunction = "rollback [OPTIONS] STACK|SERVICE", "Roll a stack or service back to an earlier revision", CompleteNames(d)
	ofStack := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		t, err := find(d, cmd, args[0])
		_, isUnknown := errors.AsType[unknownName](err)
		switch {
		case isUnknown && hasHistory(d, cmd, args[0]):
			return ofStack(cmd, args) // It was removed.
		case err != nil:
			return err
		case t.stack:
			return ofStack(cmd, args)
		}
		if err := deploy.ReturnToLastGood(d, docker, cmd); err != nil {
			return err
		}
		return delegate(cmd, serviceRollback, args...)
	}
	folder.DefaultToApp(d, cmd, func(cmd *cobra.Command, app string) error { return ofStack(cmd, []string{app}) })
	return cmd
}

func hasHistory(d daemon.Client, cmd *cobra.Command, stack string) bool {
	var state project.Stack
	err := d.Get(cmd, "/skein/stacks/"+url.PathEscape(stack), &state)
	return err == nil && state.Latest != ""
}

// CompleteNames offers the names of all stacks and services.
func CompleteNames(d daemon.Client) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		var services []swarm.Service
		if d.Get(cmd, "/services", &services) != nil {
			return nil, cobra.ShellCompDirectiveError
		}

		var names []string
		for _, s := range services {
			app := cmp.Or(s.Spec.Labels[api.StackLabel], s.Spec.Name)
			names = append(names, printable.Line(app), printable.Line(s.Spec.Name))
		}
		slices.Sort(names)
		return slices.Compact(names), cobra.ShellCompDirectiveNoFileComp
	}
}
