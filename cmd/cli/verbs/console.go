package verbs

import (
	"context"
	"fmt"
	"io"
	"maps"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	containercmd "github.com/docker/cli/cli/command/container"
	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/console"
	"skein/runtime/backoff"
)

// lastOutput is how long the output of an ended task on an older node may take. Such a node may keep the stream open for ever.
const lastOutput = 2 * time.Second

// jobConsole connects the user's input and terminal to the job of run --like.
type jobConsole struct {
	daemon.Client
	cmd              *cobra.Command
	cli              command.Cli
	interactive, tty bool
}

func newJobConsole(d daemon.Client, cmd *cobra.Command, cli command.Cli) (jobConsole, error) {
	c := jobConsole{Client: d, cmd: cmd, cli: cli}
	c.interactive, _ = cmd.Flags().GetBool("interactive")
	c.tty, _ = cmd.Flags().GetBool("tty")
	return c, cli.In().CheckTty(c.interactive, c.tty)
}

func (c jobConsole) wanted() bool { return c.interactive || c.tty }

func (c jobConsole) prepare(task *swarm.TaskSpec) {
	cs := task.ContainerSpec
	cs.TTY = c.tty
	cs.OpenStdin = c.interactive
	cs.Labels = maps.Clone(cs.Labels)
	cs.Labels[console.Label] = console.Value(c.cli.Out().GetTtySize())
	// Readers of the stack see its logs, and should not see what somebody types into a database's shell.
	task.LogDriver = &swarm.Driver{Name: "none"}
}

// attach carries input and output until the job's command ends. If the task ends without a container, its status says why.
func (c jobConsole) attach(job string) error {
	ctx, cancel := context.WithCancel(c.cmd.Context())
	defer cancel()
	found, err := c.awaitContainer(ctx, job)
	if found == nil {
		return err
	}
	name := strings.TrimPrefix(found.Name, "/")
	stream, err := c.cli.Client().ContainerAttach(ctx, name, client.ContainerAttachOptions{Stream: true, Stdin: c.interactive, Stdout: true, Stderr: true})
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, stream.Close)
	if olderNode := !found.Config.StdinOnce; olderNode {
		fmt.Fprintln(c.cli.Err(), "WARNING: the task's node is of an older version: the first output may be missing, and the end of the input does not reach the command")
		go func() {
			_, _ = awaitTask(ctx, c.cli, job, taskEnded) // The caller asks again.
			time.AfterFunc(lastOutput, cancel)
		}()
	}
	if c.tty && c.cli.Out().IsTerminal() {
		go c.followSize(ctx, job, name)
	}
	if err := c.copyStreams(stream.HijackedResponse); err != nil && ctx.Err() == nil {
		fmt.Fprintf(c.cli.Err(), "WARNING: the output is incomplete: %v\n", err)
	}
	// A lost connection is no reason to stop a migration half way.
	if now, err := c.cli.Client().ContainerInspect(ctx, name, client.ContainerInspectOptions{}); err == nil && now.Container.State.Running {
		fmt.Fprintf(c.cli.Err(), "\nDetached, and waiting for the command to end. Ctrl-C stops it; \"skein attach %s\" connects again.\n", name)
	}
	return nil
}

// awaitContainer returns the job's container once its node has made it, and nil if the task ends first.
func (c jobConsole) awaitContainer(ctx context.Context, job string) (*container.InspectResponse, error) {
	for {
		task, err := awaitTask(ctx, c.cli, job, func(t swarm.Task) bool { return t.NodeID != "" && t.Status.Err == "" || taskEnded(t) })
		if err != nil {
			return nil, err
		}
		if taskEnded(task) {
			if s := task.Status.ContainerStatus; task.Status.State == swarm.TaskStateComplete || s != nil && s.ExitCode > 0 {
				fmt.Fprintln(c.cli.Err(), "WARNING: the command ended before its output could be read: upgrade its node, or run it without -i and -t")
			}
			return nil, nil
		}
		list, err := taskContainers(c.Client, c.cmd, job, true)
		if len(list) > 0 {
			var found client.ContainerInspectResult
			found, err = c.cli.Client().ContainerInspect(ctx, list[0].Name, client.ContainerInspectOptions{})
			if err == nil {
				return &found.Container, nil
			}
		}
		if err != nil && !errdefs.IsNotFound(err) && !errdefs.IsUnavailable(err) {
			return nil, err
		}
		if err := backoff.Sleep(ctx, taskPoll); err != nil {
			return nil, err
		}
	}
}

// followSize passes changes of the terminal's size on. The size at the start is in the job's spec.
func (c jobConsole) followSize(ctx context.Context, job, containerName string) {
	task, err := awaitTask(ctx, c.cli, job, taskStarted)
	if err == nil && !taskEnded(task) {
		_ = containercmd.MonitorTtySize(ctx, c.cli, containerName, false) // The command works in any size.
	}
}

func (c jobConsole) copyStreams(stream client.HijackedResponse) (err error) {
	if c.interactive && c.tty {
		if err := c.cli.In().SetRawTerminal(); err != nil {
			return err
		}
		defer c.cli.In().RestoreTerminal()
	}
	if c.interactive {
		go func() { // A broken connection shows in the output too.
			_, _ = io.Copy(stream.Conn, c.cli.In())
			_ = stream.CloseWrite()
		}()
	}
	if c.tty {
		_, err = io.Copy(c.cli.Out(), stream.Reader)
	} else {
		_, err = stdcopy.StdCopy(c.cli.Out(), c.cli.Err(), stream.Reader)
	}
	return err
}
