package engine

import (
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"skein/runtime"
)

func TestRemoveNetworkRightAfterAnExit(t *testing.T) {
	b := newBench(t)
	b.network(network.CreateRequest{Name: "net"})
	c := b.e.containers.ByID(b.run("", container.HostConfig{NetworkMode: "net"}))
	if err := b.e.Networks.NetworkRemove(t.Context(), "net"); err == nil {
		t.Fatal("the network of a running container was removed")
	}
	b.sup.mu.Lock()
	b.sup.states[c.Record().ID] = runtime.State{Status: runtime.Stopped}
	b.sup.mu.Unlock()
	b.e.markEnded(c, runtime.Exit{}) // without the clean-up that follows
	if err := b.e.Networks.NetworkRemove(t.Context(), "net"); err != nil {
		t.Error(err)
	}
}
