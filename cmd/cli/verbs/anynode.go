package verbs

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	dockercli "github.com/docker/cli/cli"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/printable"
	"skein/runtime/reason"
)

// taskContainers lists the containers of a service, or with "" of the cluster.
func taskContainers(d daemon.Client, cmd *cobra.Command, service string, all bool) (list []api.TaskContainer, err error) {
	err = d.Get(cmd, "/skein/containers?"+url.Values{"service": {service}, "all": {strconv.FormatBool(all)}}.Encode(), &list)
	return list, err
}

func readyContainers(d daemon.Client, cmd *cobra.Command, service string) ([]api.TaskContainer, error) {
	list, err := taskContainers(d, cmd, service, false)
	return slices.DeleteFunc(list, func(c api.TaskContainer) bool { return !c.Ready }), err
}

// onlyFlags refuses the flags of docker's verb that mean nothing together with one of ours.
func onlyFlags(cmd *cobra.Command, ours string, others ...string) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Name != ours && !slices.Contains(others, f.Name) {
			err = fmt.Errorf("--%s does not go with --%s, which takes --%s", f.Name, ours, strings.Join(others, ", --"))
		}
	})
	return err
}

// AddServiceExec lets exec take a service where no container has that name.
func AddServiceExec(d daemon.Client, c *cobra.Command) {
	all := c.Flags().Bool("all", false, "Run in every healthy task of the service, one after the other")
	c.Use, c.Short = "exec [OPTIONS] CONTAINER|SERVICE [--] COMMAND [ARG...]", "Run a command in a container, or in a healthy task of a service"
	exec := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		name, command := args[0], args[1:]
		if command[0] == "--" {
			command = command[1:]
		}
		in := func(container string) error { return exec(cmd, append([]string{container}, command...)) }
		switch {
		case !*all || name == "":
			container, err := containerFor(d, cmd, name)
			if err != nil {
				return err
			}
			return in(container)
		case cmd.Flags().Changed("interactive"):
			return errors.New("--interactive does not go with --all: only one task could read the input")
		}
		tasks, err := readyContainers(d, cmd, name)
		if err != nil {
			return err
		}
		if len(tasks) == 0 {
			return noHealthyTask(d, cmd, name)
		}
		return execEach(cmd, tasks, in)
	}
}

// containerFor returns the name of a container as it is, and for that of a service the container of one of its healthy tasks.
func containerFor(d daemon.Client, cmd *cobra.Command, name string) (string, error) {
	docker, err := d.Docker(cmd)
	if err != nil || name == "" {
		return name, err
	}
	found, noContainer := docker.Client().ContainerInspect(cmd.Context(), name, client.ContainerInspectOptions{})
	mayBeService := errdefs.IsNotFound(noContainer) || noContainer == nil && hidesService(cmd, docker.Client(), name, found)
	if !mayBeService {
		return name, nil
	}
	tasks, err := readyContainers(d, cmd, name)
	switch {
	case reason.Is(err, reason.NoLeader):
		return "", err
	case noContainer != nil && err != nil && !errdefs.IsPermissionDenied(err):
		return "", noContainer
	case err != nil:
		return "", errors.Join(noContainer, err)
	case len(tasks) == 0:
		return "", noHealthyTask(d, cmd, name)
	}
	return tasks[0].Name, nil
}

func noHealthyTask(d daemon.Client, cmd *cobra.Command, service string) error {
	var apps []health.App
	_ = d.Get(cmd, endpoint.ListApps.Path, &apps) // Without them the advice is only less exact.
	for _, app := range apps {
		if app.Stopped != nil && slices.ContainsFunc(app.Services, func(s health.Service) bool { return s.Name == service }) {
			return errors.New(app.Stopped.Refusal(app.Stack))
		}
	}

	return fmt.Errorf(`service %s has no healthy task that you may see: look at "skein service ps %[1]s"`, service)
}

// hidesService reports whether a word is the name of a service, and only by chance the beginning of a container's id.
func hidesService(cmd *cobra.Command, docker client.APIClient, word string, found client.ContainerInspectResult) bool {
	if !daemon.ByPrefix(word, found.Container.Name) {
		return false
	}
	s, err := docker.ServiceInspect(cmd.Context(), word, client.ServiceInspectOptions{})
	return err == nil && s.Service.Spec.Name == word
}

// execEach goes on after a failure, and ends with the exit code of the first.
func execEach(cmd *cobra.Command, tasks []api.TaskContainer, in func(container string) error) error {
	code := 0
	for _, t := range tasks {
		fmt.Fprintf(cmd.ErrOrStderr(), "==> %s on %s\n", t.Name, t.Node)
		err := in(t.Name)
		if cmd.Context().Err() != nil {
			return cmd.Context().Err()
		}
		if err != nil {
			status, _ := errors.AsType[dockercli.StatusError](err)
			code = cmp.Or(code, status.StatusCode, 1)
			fmt.Fprintln(cmd.ErrOrStderr(), cmp.Or(err.Error(), fmt.Sprint("exit code ", status.StatusCode)))
		}
	}
	if code != 0 {
		return dockercli.StatusError{StatusCode: code}
	}
	return nil
}

// AddAllNodes adds ps --all-nodes.
func AddAllNodes(d daemon.Client, c *cobra.Command) {
	allNodes := c.Flags().Bool("all-nodes", false, "List the containers of tasks on all nodes")
	local := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !*allNodes {
			return local(cmd, args)
		}
		flag := func(name string) string { return cmd.Flags().Lookup(name).Value.String() }
		if err := onlyFlags(cmd, "all-nodes", "all", "quiet", "no-trunc", "format", "filter"); err != nil {
			return err
		}
		list, err := taskContainers(d, cmd, "", flag("all") == "true")
		if err != nil {
			return err
		}
		o := daemon.ListOptions(cmd)
		if o.Quiet = o.Quiet && o.Format != "json"; o.Quiet {
			list = slices.DeleteFunc(list, func(c api.TaskContainer) bool { return c.ID == "" })
		}
		return taskContainerTable(flag("no-trunc") == "true").Print(cmd.OutOrStdout(), o, list)
	}
}

func taskContainerTable(whole bool) output.Table[api.TaskContainer] {
	return output.Table[api.TaskContainer]{
		Header: []string{"CONTAINER ID", "NODE", "IMAGE", "CREATED", "STATE", "NAME"},
		Row: func(c api.TaskContainer) []string {
			if !whole {
				c.ID = c.ID[:min(len(c.ID), 12)]
				c.Image, _, _ = strings.Cut(c.Image, "@")
			}
			return []string{c.ID, c.Node, c.Image, printable.Time(c.Created), c.State, c.Name}
		},
	}
}
