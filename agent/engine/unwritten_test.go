package engine

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
	"skein/overlay"
	"skein/runtime"
)

// A daemon may die with a sandbox and a process of which the record on the disk says nothing.
func TestAdoptStartThatWasNotWritten(t *testing.T) {
	for _, st := range []runtime.State{
		{Status: runtime.Created},
		{Status: runtime.Stopped},
		{Status: runtime.Stopped, CreatedAt: time.Now(), StartedAt: time.Now(), Exit: runtime.Exit{Code: 127, Err: "no such file"}},
	} {
		b := newBench(t)
		st.ID = b.create("one", container.HostConfig{})
		b.stop()
		_, err := b.net.AddSandbox(t.Context(), overlay.Sandbox{ID: st.ID})
		if err := errors.Join(err, b.sup.Create(t.Context(), runtime.Config{ID: st.ID})); err != nil {
			t.Fatal(err)
		}
		b.sup.states[st.ID] = st
		b.up()
		b.until(st.ID, "clean", func(r record.Container) bool { return r.State.Clean })
		processes, _ := b.sup.List(t.Context())
		if sandboxes, _ := b.net.Sandboxes(); len(processes)+len(sandboxes) > 0 {
			t.Errorf("%+v: left are %v and %v", st, processes, sandboxes)
		}
	}
}

type beforeStart struct {
	runtime.Supervisor
	do func(id string)
}

func (s beforeStart) Start(ctx context.Context, id string) (int, error) {
	s.do(id)
	return s.Supervisor.Start(ctx, id)
}

func TestAddressesAreWrittenBeforeTheProcessRuns(t *testing.T) {
	b := newBench(t)
	var stored record.Container
	b.e.cfg.Supervisor = beforeStart{b.sup, func(id string) { stored, _, _ = record.Read(b.e.containers.Dir(id)) }}
	b.run("one", container.HostConfig{})
	if stored.State.Clean || len(stored.Sandbox.Bridges) != 1 {
		t.Fatalf("on the disk: %+v, %+v", stored.State, stored.Sandbox)
	}
}
