package engine

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/execs"
	"skein/runtime"
)

func TestListHasHealthAndAnnotations(t *testing.T) {
	b := newBench(t)
	_, err := b.e.ContainerCreate(t.Context(), "checked", container.CreateRequest{
		Config:     &container.Config{Image: "busybox", Healthcheck: &container.HealthConfig{Test: []string{"CMD", "true"}, Interval: time.Hour}},
		HostConfig: &container.HostConfig{Annotations: map[string]string{"a": "b"}},
	}, "")
	if err == nil {
		err = b.e.ContainerStart(t.Context(), "checked")
	}
	if err != nil {
		t.Fatal(err)
	}
	list, err := b.e.API().ContainerList(t.Context(), dockerapi.ListOptions{})
	if err != nil || list[0].Health.Status != container.Starting || list[0].HostConfig.Annotations["a"] != "b" {
		t.Errorf("got %+v, %v", list, err)
	}
}

func TestOneNetworkIsDescribed(t *testing.T) {
	b := newBench(t)
	made, err := b.e.Networks.NetworkCreate(t.Context(), network.CreateRequest{Name: "nn"})
	if err != nil {
		t.Fatal(err)
	}
	id := b.run("one", container.HostConfig{NetworkMode: "nn"})
	for _, ref := range []string{"nn", made.ID[:12]} {
		if list, err := b.e.Networks.NetworkList(t.Context(), ref); len(list) != 1 || list[0].Containers[id].Name != "one" {
			t.Errorf("%s: got %+v, %v", ref, list, err)
		}
	}
}

// hangingExecs print a word and never end.
type hangingExecs struct{ runtime.Supervisor }

func (hangingExecs) Exec(context.Context, string, runtime.Process) (int, error) { return 1, nil }

func (hangingExecs) Attach(_ context.Context, _, _ string, s runtime.Streams) error {
	_, err := io.WriteString(s.Stdout, "connecting")
	return err
}

func TestTimedOutProbeKeepsItsOutput(t *testing.T) {
	b := newBench(t)
	r := b.record(b.run("one", container.HostConfig{}))
	runner := execs.New(execs.Config{Containers: b.e.containers, Events: b.e.Bus, Images: b.e.cfg.Images, Supervisor: hangingExecs{b.e.cfg.Supervisor}})
	if got := runner.Probe(t.Context(), r, []string{"check"}, time.Millisecond).Output; got != "Health check exceeded timeout (1ms): connecting" {
		t.Errorf("got %q", got)
	}
}
