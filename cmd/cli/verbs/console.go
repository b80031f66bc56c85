package verbs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	containercmd "github.com/docker/cli/cli/command/container"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/console"
	"skein/runtime/backoff"
	"skein/runtime/reason"
)

// lastOutput is how long the stream of an ended task may be silent. It stays open if the task ends before its container starts.
const lastOutput = 15 * time.Second

var errMissedStart = errors.New("it started before this client could connect to its node")

// jobConsole connects the user's input, output and terminal to the job of run --like.
type jobConsole struct {
	daemon.Client
	cmd              *cobra.Command
	cli              command.Cli
	interactive, tty bool

	stdout, stderr *drainingWriter
	lost           error // why output may not have reached them
}

func newJobConsole(d daemon.Client, cmd *cobra.Command, cli command.Cli) (*jobConsole, error) {
	c := &jobConsole{Client: d, cmd: cmd, cli: cli, stdout: &drainingWriter{to: cli.Out()}, stderr: &drainingWriter{to: cli.Err()}}
	c.interactive, _ = cmd.Flags().GetBool("interactive")
	c.tty, _ = cmd.Flags().GetBool("tty")
	return c, cli.In().CheckTty(c.interactive, c.tty)
}

// keepsLog is false for consoles. Readers of the stack see its logs, and should not see what somebody types into a database's shell.
func (c *jobConsole) keepsLog() bool { return !c.interactive && !c.tty }

// lostOutput returns nil if the user has got all output, or has detached.
func (c *jobConsole) lostOutput() error { return cmp.Or(c.stdout.err, c.stderr.err, c.lost) }

// hasUnreadLog reports whether the job's log may have output that never reached this client. A late client has printed the log.
func (c *jobConsole) hasUnreadLog() bool {
	return c.keepsLog() && c.lost != nil && !errors.Is(c.lost, errMissedStart)
}

func (c *jobConsole) prepare(task *swarm.TaskSpec) {
	cs := task.ContainerSpec
	cs.TTY = c.tty
	cs.OpenStdin = c.interactive
	cs.Labels = maps.Clone(cs.Labels)

	if c.keepsLog() {
		cs.Labels[console.ReaderLabel] = "true"
		task.LogDriver = exactLog()
		return
	}
	cs.Labels[console.Label] = console.Value(c.cli.Out().GetTtySize())
	task.LogDriver = &swarm.Driver{Name: "none"}
}

// connect carries input and output for as long as it can. An error ends the job, so lost output is none: that is no reason to stop a
// migration half way.
func (c *jobConsole) connect(job string) error {
	ctx, cancel := context.WithCancel(c.cmd.Context())
	defer cancel()

	found, err := c.awaitContainer(ctx, job)
	switch {
	case err != nil:
	case found == nil:
		c.lost = errors.New("its container is gone, or its node cannot be reached")
	case found.State.Status != container.StateCreated && c.keepsLog():
		// The log is better than nothing, but a node with a full disk drops lines of it.
		c.lost = cmp.Or(c.showLog(ctx, job, nameOfContainer(found)), errMissedStart)
	default:
		err = c.attach(ctx, job, nameOfContainer(found))
	}

	if err != nil && c.keepsLog() { // Only a console does not start without its client.
		c.lost = err
		return nil
	}
	return err
}

// nameOfContainer is how the job's container is asked for: its id may not have reached this manager yet.
func nameOfContainer(c *container.InspectResponse) string { return strings.TrimPrefix(c.Name, "/") }

// attach takes the output for whole only if the node says so at its end.
func (c *jobConsole) attach(ctx context.Context, job, name string) error {
	path := fmt.Sprintf("/containers/%s/attach?stream=1&stdout=1&stderr=1&stdin=%t&%s=1", name, c.interactive, console.ReceiptQuery)
	conn, err := c.cli.Client().DialHijack(ctx, path, "tcp", nil)
	if err != nil {
		return fmt.Errorf("attach to container %s: %w", name, err)
	}

	var receipt console.Receipt
	err = c.carry(ctx, job, name, client.NewHijackedResponse(conn, ""), func(output io.Reader) (err error) {
		receipt, err = console.Copy(c.stdout, c.stderr, output)
		return err
	})
	switch {
	case err != nil:
		c.lost = fmt.Errorf("the connection to its node broke off, or the output was not read for too long (%w)", err)
	case receipt == console.Whole:
		return nil
	case receipt != console.Detached:
		c.lost = errMissedStart
	}

	c.noteDetached(ctx, name)
	return nil
}

// noteDetached explains why no more output comes from a command that may still run.
func (c *jobConsole) noteDetached(ctx context.Context, name string) {
	now, err := c.cli.Client().ContainerInspect(ctx, name, client.ContainerInspectOptions{})
	isUnreachable := err != nil && ctx.Err() == nil && !errdefs.IsNotFound(err)

	switch {
	case err == nil && now.Container.State.Running:
		fmt.Fprintf(c.cli.Err(), "\nDetached, and waiting for the command to end. Ctrl-C stops it; \"skein attach %s\" connects again.\n", name)
	case isUnreachable && c.lost != nil:
		fmt.Fprintln(c.cli.Err(), "\nThe command's node cannot be reached. Waiting for the command to end, without its output. Ctrl-C stops it.")
	}
}

// awaitContainer returns the job's container once its node has made it, and nil if the task has ended and none is found.
func (c *jobConsole) awaitContainer(ctx context.Context, job string) (*container.InspectResponse, error) {
	for {
		task, err := awaitTask(ctx, c.cli, job, func(t swarm.Task) bool { return t.NodeID != "" && t.Status.Err == "" || taskStarted(t) })
		if err != nil {
			return nil, err
		}

		list, err := taskContainers(c.Client, c.cmd, job, true)
		if len(list) > 0 {
			var found client.ContainerInspectResult
			found, err = c.cli.Client().ContainerInspect(ctx, list[0].Name, client.ContainerInspectOptions{})
			if err == nil && (!taskEnded(task) || found.Container.State.Status != container.StateCreated) {
				return &found.Container, nil
			}
		}
		if taskEnded(task) {
			return nil, nil
		}

		mayPass := errdefs.IsNotFound(err) || errdefs.IsUnavailable(err) || client.IsErrConnectionFailed(err) || reason.Is(err, reason.NoDaemon)
		if err != nil && !mayPass {
			return nil, err
		}
		if err := backoff.Sleep(ctx, taskPoll); err != nil {
			return nil, err
		}
	}
}

// followSize passes changes of the terminal's size on. The size at the start is in the job's spec.
func (c *jobConsole) followSize(ctx context.Context, job, containerName string) {
	task, err := awaitTask(ctx, c.cli, job, taskStarted)
	if err == nil && !taskEnded(task) {
		_ = containercmd.MonitorTtySize(ctx, c.cli, containerName, false) // The command works in any size.
	}
}

// carry connects the input and the terminal to a stream until copyOutput returns. Once the task has ended, it bears only so much silence.
func (c *jobConsole) carry(ctx context.Context, job, name string, stream client.HijackedResponse, copyOutput func(io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, stream.Close)

	if c.tty && c.cli.Out().IsTerminal() {
		go c.followSize(ctx, job, name)
	}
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

	output := &watchedReader{from: stream.Reader}
	go func() {
		defer cancel()
		output.awaitSilence(ctx, lastOutput, func() bool {
			tasks, _ := tasksOf(ctx, c.cli.Client(), job) // A command goes on without managers.
			return slices.ContainsFunc(tasks, taskEnded)
		})
	}()
	return copyOutput(output)
}
