package engine

import (
	"context"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/record"
	"skein/agent/task"
	"skein/manager/api"
	"skein/runtime"
)

const longGrace = time.Hour

// busyWorker returns the controller of a task that has a long grace period, and does not end at its stop signal.
func (b *bench) busyWorker() task.Controller {
	b.t.Helper()
	b.sup.mu.Lock()
	b.sup.ignore = true
	b.sup.mu.Unlock()

	spec := []byte(`{"ContainerSpec":{"Image":"busybox","StopGracePeriod":3600000000000}}`)
	ctl, err := b.tasks().Controller(&api.Assignment{TaskId: "t1", ServiceName: "worker", Slot: 1, SpecJson: spec}, nil, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	return ctl
}

func (b *bench) startBusyWorker() (containerID string) {
	b.t.Helper()
	ctl := b.busyWorker()
	if err := ctl.Prepare(b.t.Context()); err != nil {
		b.t.Fatal(err)
	}
	if err := ctl.Start(b.t.Context()); err != nil {
		b.t.Fatal(err)
	}
	return ctl.Info().ContainerID
}

func isSignaled(r record.Container) bool { return !r.State.StopSignaledAt.IsZero() }

func (s *fakeSupervisor) sentSignals() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.signals)
}

func TestATaskGetsItsStopSignalOnce(t *testing.T) {
	const term, kill = int(unix.SIGTERM), int(unix.SIGKILL)

	for _, tt := range []struct {
		name   string
		finish func(ctx context.Context, b *bench, id string) error
		want   []int
	}{
		{name: "the new daemon goes on", want: []int{term, kill},
			finish: func(ctx context.Context, b *bench, _ string) error { return b.busyWorker().Shutdown(ctx) }},
		{name: "the machine shuts down", want: []int{term, kill},
			finish: func(ctx context.Context, b *bench, _ string) error { b.stop(); return StopAll(ctx, b.sup, b.dir) }},
		{name: "a person's stop signals again", want: []int{term, term, kill},
			finish: func(ctx context.Context, b *bench, id string) error {
				return b.e.ContainerStop(ctx, id, dockerapi.StopOptions{Timeout: new(1)})
			}},
		{name: "a person's kill signals again", want: []int{term, term},
			finish: func(ctx context.Context, b *bench, id string) error { return b.e.ContainerKill(ctx, id, "TERM") }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := newBench(t)
			id := b.startBusyWorker()
			first := b.busyWorker()
			interrupted := make(chan error, 1)
			go func() { interrupted <- first.Shutdown(t.Context()) }()
			b.until(id, "signaled", isSignaled)

			b.stop()
			<-interrupted
			b.up()
			if found, err := b.busyWorker().State(t.Context()); err != nil || !found.Running || found.StopSignaledAt.IsZero() {
				t.Fatalf("the new daemon finds %+v, %v", found, err)
			}

			// The grace period passes. One that began again would outlast the test.
			err := b.e.containers.ByID(id).Update(func(r *record.Container) { r.State.StopSignaledAt = r.State.StopSignaledAt.Add(-longGrace) })
			if err != nil {
				t.Fatal(err)
			}
			finished := make(chan error, 1)
			go func() { finished <- tt.finish(t.Context(), b, id) }()
			select {
			case err = <-finished:
			case <-time.After(time.Minute):
				t.Fatal("the grace period has begun again")
			}

			if got := b.sup.sentSignals(); err != nil || !slices.Equal(got, tt.want) {
				t.Errorf("got signals %v and error %v, want %v", got, err, tt.want)
			}
		})
	}
}

func TestATaskStopsWithoutADisk(t *testing.T) {
	for name, fault := range map[string]func(smallDisk){"full": smallDisk.fill, "failed": smallDisk.fail} {
		t.Run(name, func(t *testing.T) {
			d := newSmallDisk(t)
			id := d.startBusyWorker()
			ctl := d.busyWorker()
			fault(d)

			stopped := make(chan error, 1)
			go func() { stopped <- ctl.Shutdown(t.Context()) }()
			d.until(id, "signaled", isSignaled)
			d.sup.exit(id, runtime.Exit{})
			d.check(<-stopped)

			if got := d.sup.sentSignals(); !slices.Equal(got, []int{int(unix.SIGTERM)}) {
				t.Errorf("got signals %v, want one SIGTERM", got)
			}
		})
	}
}
