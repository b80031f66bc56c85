package engine

import (
	"strings"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
)

func TestNetworkMadeAfterTheContainer(t *testing.T) {
	b := newBench(t)
	id := b.create("", container.HostConfig{NetworkMode: "later"})
	if err := b.e.ContainerStart(t.Context(), id); !cerrdefs.IsNotFound(err) || !strings.Contains(err.Error(), "network later not found") {
		t.Fatalf("start without the network: %v", err)
	}
	b.restart()
	l := b.network(network.CreateRequest{Name: "later"})
	if err := b.e.ContainerStart(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	if s := b.record(id).Networks["later"]; s.NetworkID != l.ID || !s.IPAddress.IsValid() {
		t.Errorf("endpoint %+v", s)
	}
}

func TestDisconnectFromMissingNetwork(t *testing.T) {
	b := newBench(t)
	id := b.create("", container.HostConfig{NetworkMode: "typo"})
	if err := b.e.Networks.NetworkDisconnect(t.Context(), "typo", network.DisconnectRequest{Container: id}); err != nil {
		t.Fatal(err)
	}
	if err := b.e.ContainerStart(t.Context(), id); err != nil {
		t.Error(err)
	}
}

func TestUpdatePidsLimitToZero(t *testing.T) {
	b := newBench(t)
	id := b.run("", container.HostConfig{Resources: container.Resources{PidsLimit: new(int64(9))}})
	_, err := b.e.ContainerUpdate(t.Context(), id, container.UpdateConfig{Resources: container.Resources{PidsLimit: new(int64)}})
	if got := *b.record(id).HostConfig.PidsLimit; err != nil || got != -1 {
		t.Errorf("limit %d, %v", got, err)
	}
}
