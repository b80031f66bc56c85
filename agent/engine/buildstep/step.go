package buildstep

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/agent/engine/execs"
	"skein/agent/engine/transient"
	"skein/runtime"
	"skein/runtime/build"
	"skein/runtime/reason"
)

// step is a running container of a build.
type step struct {
	runner  *Runner
	spec    transient.Container
	process build.Process // the first

	mu    sync.Mutex
	execs int
	ended map[string]chan runtime.Exit // by process, "" the first; nil when no more ends are told

	done chan struct{} // closed when nothing is left; code and err are set before
	code int
	err  error
}

// start brings the container to life and returns where the end of its output is told. What is left after an error is for remove.
func (c *step) start(ctx context.Context, s build.Step) (output <-chan error, err error) {
	cfg, err := c.config(ctx, s)
	defer func() {
		for _, fd := range cfg.Trees {
			unix.Close(fd)
		}
	}()
	if err != nil {
		return nil, err
	}
	if err := c.runner.supervisor.Create(ctx, cfg); err != nil {
		return nil, err
	}
	c.yieldProcessor(ctx)
	output = c.attach(ctx, "", s.Process)
	if _, err := c.runner.supervisor.Start(ctx, c.spec.ID); err != nil {
		st, serr := c.runner.supervisor.State(ctx, c.spec.ID)
		if serr != nil || st.Exit.Err == "" {
			return nil, errors.Join(err, serr)
		}
		say(s.Process, st.Exit.Err)
	}
	return output, nil
}

// say tells why a program could not be executed where its own messages would be.
func say(p build.Process, reason string) {
	out := p.Stderr
	if p.Terminal || out == nil {
		out = p.Stdout
	}
	if out != nil {
		_, _ = io.WriteString(out, reason+"\n")
	}
}

// follow hands the ends of the container's processes to who expects them.
func (c *step) follow(events <-chan runtime.Event) {
	for ev := range events {
		if ev.ContainerID != c.spec.ID {
			continue
		}
		c.mu.Lock()
		if ch := c.ended[ev.ExecID]; ch != nil {
			ch <- ev.Exit // one each: there is room
			delete(c.ended, ev.ExecID)
		}
		c.mu.Unlock()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ch := range c.ended {
		close(ch)
	}
	c.ended = nil
}

// expect returns where the end of a process will be told; closed without an end when nobody tells any more.
func (c *step) expect(id string) <-chan runtime.Exit {
	c.mu.Lock()
	defer c.mu.Unlock()
	ch := make(chan runtime.Exit, 1)
	if c.ended == nil {
		close(ch)
	} else {
		c.ended[id] = ch
	}
	return ch
}

// attach connects a process's streams and returns once that stands; the channel gives the result when the output has ended.
func (c *step) attach(ctx context.Context, id string, p build.Process) <-chan error {
	ended, ready := make(chan error, 1), make(chan struct{})
	s := runtime.Streams{Stdin: p.Stdin, Stdout: p.Stdout, Stderr: p.Stderr, CloseStdin: true, Attached: sync.OnceFunc(func() { close(ready) })}
	go func() {
		ended <- c.runner.supervisor.Attach(ctx, c.spec.ID, id, s)
		s.Attached()
	}()
	<-ready
	if p.Resize != nil || p.Signals != nil {
		go c.pass(ctx, id, p)
	}
	return ended
}

// pass hands a process what its client sends beside input, until the step is over or cancelled.
func (c *step) pass(ctx context.Context, id string, p build.Process) {
	sup := c.runner.supervisor
	for p.Resize != nil || p.Signals != nil {
		var err error
		select {
		case s, ok := <-p.Resize:
			if !ok {
				p.Resize = nil
				continue
			}
			err = sup.Resize(ctx, c.spec.ID, id, s.Rows, s.Cols)
		case s, ok := <-p.Signals:
			switch {
			case !ok:
				p.Signals = nil
				continue
			case id == "":
				err = sup.Signal(ctx, c.spec.ID, int(s))
			default:
				err = sup.SignalExec(ctx, c.spec.ID, id, int(s))
			}
		case <-ctx.Done():
			return
		case <-c.done:
			return
		}
		if err != nil && ctx.Err() == nil {
			c.runner.log.Debug("a build step's process did not take a signal or size", "step", c.spec.ID, "err", err)
		}
	}
}

// killWait is how long a killed process may take: a longer one is stuck in the kernel.
const killWait = 10 * time.Second

// await returns how the first process ended when nothing of the container is left. It kills the container when ctx is done before.
func (c *step) await(ctx context.Context, exit <-chan runtime.Exit, output <-chan error) (int, error) {
	withdraw := c.runner.memory.OfferBuildStep(c.spec.ID)

	var x runtime.Exit
	var told bool
	select {
	case x, told = <-exit:
		x.OOMKilled = withdraw() || x.OOMKilled
	case <-ctx.Done():
		withdraw()
		err := errors.Join(context.Cause(ctx), c.remove(context.WithoutCancel(ctx), exit))
		<-output // nothing is written any more when Wait returns
		return 0, err
	}
	err := <-output
	if err != nil {
		err = fmt.Errorf("output of build step %s: %w", c.spec.ID, err)
	}
	if !told {
		err = fmt.Errorf("build step %s: the daemon stops: %w", c.spec.ID, errdefs.ErrUnavailable)
	}
	if x.OOMKilled && x.Code != 0 {
		say(c.process, "a process of this step was killed because its memory limit, or the machine's memory, was reached")
	}
	if err = errors.Join(err, c.remove(context.WithoutCancel(ctx), exit)); err != nil {
		return 0, err
	}
	return exitCode(x)
}

func exitCode(x runtime.Exit) (int, error) {
	if x.Code == runtime.UnknownExit {
		return 0, errors.New("exit code unknown: nobody saw the process end")
	}
	return x.Code, nil
}

// remove takes down all that there is of the container, killing what runs, whose end is told by exit. What cannot be removed the next
// daemon finds.
func (c *step) remove(ctx context.Context, exit <-chan runtime.Exit) error {
	err := c.runner.supervisor.Delete(ctx, c.spec.ID)
	if errdefs.IsFailedPrecondition(err) { // it runs
		if err = c.kill(ctx, exit); err == nil {
			err = c.runner.supervisor.Delete(ctx, c.spec.ID)
		}
	}
	if err != nil && !errdefs.IsNotFound(err) {
		return err
	}
	return c.runner.containers.Release(ctx, c.spec)
}

func (c *step) kill(ctx context.Context, exit <-chan runtime.Exit) error {
	err := c.runner.supervisor.Signal(ctx, c.spec.ID, int(unix.SIGKILL))
	if err != nil && !errdefs.IsNotFound(err) && !errdefs.IsFailedPrecondition(err) {
		return err
	}
	t := time.NewTimer(killWait)
	defer t.Stop()
	select {
	case <-exit:
		return nil
	case <-t.C:
		return fmt.Errorf("build step %s: a process did not end within %v of SIGKILL: it is stuck in the kernel", c.spec.ID, killWait)
	}
}

// Wait returns the exit code of the first process when nothing of the container is left.
func (c *step) Wait() (int, error) {
	<-c.done
	return c.code, c.err
}

// Exec runs a further process to its end.
func (c *step) Exec(ctx context.Context, p build.Process) (int, error) {
	c.mu.Lock()
	c.execs++
	id := "exec" + strconv.Itoa(c.execs)
	c.mu.Unlock()
	t := c.spec
	t.Config = processConfig(p)
	proc, err := c.runner.containers.Process(t, id)
	if err != nil {
		return 0, err
	}
	proc.Env = environment(p.Env, proc.Env)
	exit := c.expect(id)
	if _, err := c.runner.supervisor.Exec(ctx, c.spec.ID, proc); err != nil {
		return c.notExecuted(p, id, err)
	}
	stop := context.AfterFunc(ctx, func() {
		err := c.runner.supervisor.SignalExec(context.WithoutCancel(ctx), c.spec.ID, id, int(unix.SIGKILL))
		if err != nil && !errdefs.IsNotFound(err) && !errdefs.IsFailedPrecondition(err) {
			c.runner.log.Warn("end a process of a build step", "step", c.spec.ID, "err", err)
		}
	})
	defer stop()
	output := c.attach(ctx, id, p)
	x, told := <-exit
	if !told {
		return 0, fmt.Errorf("build step %s ended: %w", c.spec.ID, errdefs.ErrFailedPrecondition)
	}
	if err := <-output; err != nil && !errdefs.IsNotFound(err) {
		return 0, err
	}
	return exitCode(x)
}

// notExecuted is the result of a program that is not there or none.
func (c *step) notExecuted(p build.Process, id string, err error) (int, error) {
	code := 126
	switch reason.Of(err).Code {
	case reason.CommandNotFound:
		code = 127
	case reason.CommandNotRun, reason.CommandPlatform:
	default:
		return 0, err
	}
	say(p, execs.Reason(err, c.spec.ID, id))
	return code, nil
}
