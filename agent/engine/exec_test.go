package engine

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/execs"
	"skein/agent/engine/streams"
	"skein/runtime"
)

// scriptedExecs is a supervisor whose execs do what a test says.
type scriptedExecs struct {
	runtime.Supervisor
	exec   func() error
	attach func(ctx context.Context, execID string) error
}

func (s scriptedExecs) Exec(context.Context, string, runtime.Process) (int, error) {
	return 1, s.exec()
}

func (s scriptedExecs) Attach(ctx context.Context, _, execID string, _ runtime.Streams) error {
	return s.attach(ctx, execID)
}

func (b *bench) runner(s *scriptedExecs) *execs.Runner {
	s.Supervisor = b.sup
	attacher := streams.New(streams.Config{Containers: b.e.containers, Events: b.e.Bus, Supervisor: s, AfterRun: b.e.Volumes.ReportFirstFiles})
	return execs.New(execs.Config{Containers: b.e.containers, Events: b.e.Bus, Images: b.e.cfg.Images, Streams: attacher, Supervisor: s})
}

func TestLostOutputIsNoSuccess(t *testing.T) {
	const stillRuns = -1
	reading := dockerapi.Streams{Stdout: io.Discard}
	left := dockerapi.Streams{Stdout: io.Discard, ClientLeft: func() bool { return true }}
	b := newBench(t)
	id := b.run("db", container.HostConfig{})
	for _, c := range []struct {
		name       string
		client     dockerapi.Streams
		attached   error
		exit, want int
		lost       bool
	}{
		{"all output arrives", reading, nil, 0, 0, false},
		{"an older supervisor drops the client", reading, io.EOF, 0, 255, true},
		{"the stream breaks while the process runs", reading, io.EOF, stillRuns, 255, true},
		{"the command's own failure stays", reading, io.EOF, 3, 3, true},
		{"the output is gone before the attach", reading, cerrdefs.ErrNotFound, 0, 255, true},
		{"the client leaves, and polls", left, io.ErrClosedPipe, 0, 0, false},
		{"the client wants no output", dockerapi.Streams{}, cerrdefs.ErrNotFound, 0, 0, false},
	} {
		sup := &scriptedExecs{exec: func() error { return nil }}
		runner := b.runner(sup)
		sup.attach = func(_ context.Context, execID string) error {
			if c.exit != stillRuns {
				runner.HandleExit(runtime.Event{ContainerID: id, ExecID: execID, Exit: runtime.Exit{Code: c.exit}})
			}
			return c.attached
		}
		exec, err := runner.ExecCreate(t.Context(), id, container.ExecCreateRequest{Cmd: []string{"dump"}})
		if err != nil {
			t.Fatal(err)
		}
		err = runner.ExecStart(t.Context(), exec, container.ExecStartRequest{}, c.client)
		if errors.Is(err, dockerapi.ErrOutputLost) != c.lost {
			t.Errorf("%s: got %v", c.name, err)
		}
		if got, _ := runner.ExecInspect(t.Context(), exec); got.ExitCode == nil || *got.ExitCode != c.want {
			t.Errorf("%s: got %+v, want exit code %d", c.name, got, c.want)
		}
	}
}

// The pause begins at the worst moment: after the look at the record, and before the supervisor starts the process.
func TestExecWaitsForAPauseOfTheDaemon(t *testing.T) {
	b := newBench(t)
	id := b.run("db", container.HostConfig{})
	released := make(chan error, 1)
	refusals := 0
	sup := &scriptedExecs{}
	runner := b.runner(sup)
	request := container.ExecCreateRequest{Cmd: []string{"id"}}
	sup.exec = func() error {
		if refusals == 0 {
			release, err := b.e.ContainerHold(t.Context(), id)
			if err != nil {
				t.Fatal(err)
			}
			if exec, err := runner.ExecCreate(t.Context(), id, request); err != nil || runner.ExecCheck(t.Context(), exec) != nil {
				t.Errorf("another exec is refused in the pause: %v", err)
			}
			go func() { released <- release() }()
		} else if b.record(id).State.Status == container.StateRunning {
			return nil
		}
		refusals++
		return cerrdefs.ErrFailedPrecondition
	}
	exec, err := runner.ExecCreate(t.Context(), id, request)
	if err == nil {
		err = runner.ExecStart(t.Context(), exec, container.ExecStartRequest{Detach: true}, dockerapi.Streams{})
	}
	if err != nil || refusals != 1 {
		t.Fatalf("after %d refusals: %v", refusals, err)
	}
	if err := errors.Join(<-released, b.e.ContainerPause(t.Context(), id)); err != nil {
		t.Fatal(err)
	}
	if _, err := runner.ExecCreate(t.Context(), id, request); !cerrdefs.IsConflict(err) || !cerrdefs.IsConflict(runner.ExecCheck(t.Context(), exec)) {
		t.Errorf("a person has paused it: %v", err)
	}
}

func TestAPauseOfTheDaemonFailsNoHealthCheck(t *testing.T) {
	const timeout = time.Millisecond
	b := newBench(t)
	id := b.run("db", container.HostConfig{})
	sup := &scriptedExecs{exec: func() error {
		_, err := b.e.ContainerHold(t.Context(), id)
		return err
	}}
	runner := b.runner(sup)
	sup.attach = func(ctx context.Context, execID string) error {
		select {
		case <-ctx.Done():
		case <-time.After(50 * timeout):
			runner.HandleExit(runtime.Event{ContainerID: id, ExecID: execID})
		}
		return nil
	}
	if got := runner.Probe(t.Context(), b.record(id), []string{"check"}, timeout); got.ExitCode != 0 {
		t.Errorf("got %+v", got)
	}
}

func TestRunLearnsOfLostOutput(t *testing.T) {
	b := newBench(t)
	for _, c := range []struct {
		condition container.WaitCondition
		exit      runtime.Exit
		fails     bool
	}{
		{container.WaitConditionNextExit, runtime.Exit{}, false},
		{container.WaitConditionNextExit, runtime.Exit{OutputLost: true}, true},
		{container.WaitConditionRemoved, runtime.Exit{OutputLost: true}, true},
		{container.WaitConditionNextExit, runtime.Exit{OutputLost: true, Code: 3}, false},
		{container.WaitConditionNotRunning, runtime.Exit{OutputLost: true}, false},
	} {
		id := b.run("", container.HostConfig{AutoRemove: c.condition == container.WaitConditionRemoved})
		waited, err := b.e.ContainerWait(t.Context(), id, c.condition)
		if err != nil {
			t.Fatal(err)
		}
		b.sup.exit(id, c.exit)
		if got := <-waited; (got.Error != nil) != c.fails || got.StatusCode != int64(c.exit.Code) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
