// Package execs runs additional processes in containers: docker exec and the commands of health checks.
package execs

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strconv"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/accounts"
	"skein/agent/engine/containers"
	"skein/agent/engine/eventbus"
	"skein/agent/engine/files"
	"skein/agent/engine/record"
	"skein/agent/engine/spec"
	"skein/agent/engine/streams"
	"skein/manager/api"
	"skein/runtime"
	"skein/runtime/errkind"
	"skein/runtime/image"
)

// Config is what New needs. All members are required.
type Config struct {
	Containers *containers.Table
	Events     *eventbus.Bus
	Images     image.Store
	Streams    *streams.Service
	Supervisor runtime.Supervisor
}

// Runner runs execs and keeps their state in memory until their container is removed.
type Runner struct {
	cfg   Config
	table *execTable
}

// New returns the Runner of one engine.
func New(cfg Config) *Runner {
	return &Runner{cfg: cfg, table: newExecTable()}
}

// ExecCreate prepares an additional process.
func (xs *Runner) ExecCreate(ctx context.Context, ref string, req container.ExecCreateRequest) (string, error) {
	c, err := xs.cfg.Containers.Find(ref)
	if err != nil {
		return "", err
	}
	if len(req.Cmd) == 0 {
		return "", errkind.Invalid("No exec command specified")
	}
	r := c.Record()
	if r.State.PausedByUser() {
		return "", errkind.Conflict("container %s is paused, unpause the container before exec", r.ID)
	}
	if r.State.Status == container.StateRestarting {
		return "", errkind.Conflict("Container %s is restarting, wait until the container is running", r.ID)
	}
	if !r.State.Active() {
		return "", errkind.Conflict("container %s is not running", r.ID)
	}
	if _, err := streams.ParseKeys(req.DetachKeys); err != nil {
		return "", err
	}
	x := &execEntry{id: api.ExecID(r.Task, record.NewID()), author: api.AuthorFrom(ctx), container: r.ID, req: req, done: make(chan struct{})}
	if err := xs.table.add(x); err != nil {
		return "", err
	}
	xs.emitExec(r, events.ActionExecCreate, x, true, nil)
	return x.id, nil
}

// ExecAuthor reports whether there is an exec with this id, and returns who created it.
func (xs *Runner) ExecAuthor(id string) (api.Author, bool) {
	x, err := xs.table.get(id)
	if err != nil {
		return api.Author{}, false
	}
	return x.author, true
}

// emitExec publishes an event of an additional process; docker puts the command into the names of some.
func (xs *Runner) emitExec(r record.Container, action events.Action, x *execEntry, named bool, extra map[string]string) {
	if named {
		action += events.Action(": " + strings.Join(x.req.Cmd, " "))
	}
	attrs := map[string]string{"execID": x.id, "author": cmp.Or(x.author.String(), "skein")} // always set: a label of the container must not pose as one
	maps.Copy(attrs, extra)
	xs.cfg.Events.EmitContainer(r, action, attrs)
}

// HandleExit records the exit of an exec, from the supervisor's journal.
func (xs *Runner) HandleExit(ev runtime.Event) {
	if !xs.table.ended(ev.ExecID, ev.Exit) {
		return
	}
	x, err := xs.table.get(ev.ExecID)
	if c := xs.cfg.Containers.ByID(ev.ContainerID); c != nil && err == nil {
		xs.emitExec(c.Record(), events.ActionExecDie, x, false, map[string]string{"exitCode": strconv.Itoa(ev.Exit.Code)})
	}
}

// findExec returns an exec and its container.
func (xs *Runner) findExec(id string) (*execEntry, *containers.Entry, error) {
	x, err := xs.table.get(id)
	if err != nil {
		return nil, nil, err
	}
	c, err := xs.cfg.Containers.Find(x.container)
	return x, c, err
}

// ExecCheck returns an error if the exec's container is not running, or a person has paused it.
func (xs *Runner) ExecCheck(_ context.Context, id string) error {
	x, c, err := xs.findExec(id)
	if err != nil {
		return err
	}
	state := c.Record().State
	switch {
	case state.PausedByUser():
		return errkind.Conflict("Container %s is paused, unpause the container before exec", x.container)
	case !state.Active() && state.Status != container.StateRestarting:
		return errkind.Conflict("container %s is not running", x.container)
	}
	return nil
}

// ExecStart runs an exec. With streams it returns when the process has ended and its output is drained, or the client has detached.
// If the client has not got all output, the error has dockerapi.ErrOutputLost, and the exec's exit code is not 0.
func (xs *Runner) ExecStart(ctx context.Context, id string, req container.ExecStartRequest, s dockerapi.Streams) error {
	x, c, err := xs.findExec(id)
	if err != nil {
		return err
	}
	r := c.Record()
	xs.table.mu.Lock()
	if x.started {
		xs.table.mu.Unlock()
		return errkind.Conflict("exec command %s has already run", id)
	}
	x.started, x.running = true, true
	xs.table.mu.Unlock()
	if err := xs.execRun(ctx, c, x, req); err != nil {
		xs.table.ended(id, runtime.Exit{Code: execCode(err)})
		return err
	}
	xs.emitExec(r, events.ActionExecStart, x, true, nil)
	if req.Detach {
		return nil
	}
	st := runtime.Streams{Stdout: s.Stdout, Stderr: s.Stderr, CloseStdin: true}
	if x.req.AttachStdin {
		st.Stdin = s.Stdin
	}
	detached, err := xs.cfg.Streams.AttachProcess(ctx, r.ID, id, x.req.Tty, x.req.DetachKeys, st)
	if detached {
		xs.emitExec(r, events.ActionExecDetach, x, false, nil)
		return nil
	}
	if cerrdefs.IsNotFound(err) && st.Stdout == nil && st.Stderr == nil {
		err = nil // it has ended before the attach, and nobody wants its output
	}
	if err == nil {
		select {
		case <-x.done:
			return nil
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if !awaitsOutput(s) {
		return err
	}
	xs.table.markOutputLost(x)
	return fmt.Errorf("%w: %v: run it again", dockerapi.ErrOutputLost, err)
}

// awaitsOutput reports whether a client relies on its stream. One that does not may poll for the exit code, and gets that of the process.
func awaitsOutput(s dockerapi.Streams) bool {
	if s.Stdout == nil && s.Stderr == nil {
		return false
	}
	return s.ClientLeft == nil || !s.ClientLeft()
}

// execRun executes the process.
func (xs *Runner) execRun(ctx context.Context, c *containers.Entry, x *execEntry, req container.ExecStartRequest) error {
	r := c.Record()
	p, err := xs.execProcess(ctx, r, x)
	if err != nil {
		return err
	}
	p.Detach = req.Detach
	p.ConsoleSize = spec.Box(x.req.ConsoleSize)
	if req.ConsoleSize != nil {
		p.ConsoleSize = spec.Box(req.ConsoleSize)
	}
	pid, err := xs.execAfterPause(ctx, c, p)
	if err != nil {
		return processError{"OCI runtime exec failed: exec failed: unable to start container process: " + Reason(err, r.ID, x.id), err}
	}
	xs.table.mu.Lock()
	defer xs.table.mu.Unlock()
	if x.running {
		x.pid = pid
	}
	return nil
}

func (xs *Runner) execProcess(ctx context.Context, r record.Container, x *execEntry) (runtime.Process, error) {
	cwd := cmp.Or(x.req.WorkingDir, r.Config.WorkingDir, "/")
	mounts, err := files.RootMounts(ctx, xs.cfg.Images, r)
	if err != nil {
		return runtime.Process{}, err
	}
	user, home, err := accounts.Resolve(mounts, cmp.Or(x.req.User, r.Config.User), r.HostConfig.GroupAdd)
	if err != nil {
		return runtime.Process{}, err
	}
	user.Umask = r.HostConfig.Umask
	cfg := *r.Config
	cfg.Tty = x.req.Tty
	return runtime.Process{
		ID: x.id, Args: x.req.Cmd, Env: spec.Env(&cfg, home, x.req.Env), Cwd: cwd, User: user, Terminal: x.req.Tty, OpenStdin: x.req.AttachStdin, Privileged: x.req.Privileged,
	}, nil
}

// ExecInspect returns the state of an exec.
func (xs *Runner) ExecInspect(ctx context.Context, id string) (container.ExecInspectResponse, error) {
	x, err := xs.table.get(id)
	if err != nil {
		return container.ExecInspectResponse{}, err
	}
	xs.table.mu.Lock()
	defer xs.table.mu.Unlock()
	out := container.ExecInspectResponse{
		ID: x.id, Running: x.running, OpenStdin: x.req.AttachStdin, OpenStdout: x.req.AttachStdout, OpenStderr: x.req.AttachStderr,
		ContainerID: x.container, Pid: x.pid, ExitCode: x.exitCode(),
		ProcessConfig: &container.ExecProcessConfig{Tty: x.req.Tty, Entrypoint: x.req.Cmd[0], Arguments: x.req.Cmd[1:], User: x.req.User, Privileged: &x.req.Privileged},
	}
	return out, nil
}

// ExecResize sets the terminal's size.
func (xs *Runner) ExecResize(ctx context.Context, id string, rows, cols uint16) error {
	x, err := xs.table.get(id)
	if err != nil {
		return err
	}
	if c := xs.cfg.Containers.ByID(x.container); c != nil && !c.Record().State.Active() {
		return errkind.Conflict("container %s is not running", x.container)
	}
	return xs.cfg.Supervisor.Resize(ctx, x.container, id, rows, cols)
}

// Running lists the ids of a container's running execs.
func (xs *Runner) Running(containerID string) []string { return xs.table.ids(containerID) }

// Forget drops the execs of a removed container.
func (xs *Runner) Forget(containerID string) { xs.table.forget(containerID) }
