package engine

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/moby/moby/api/types/container"
)

// TestCreateWithoutRecord: a container whose record cannot be written is an error, and nothing of it stays.
func TestCreateWithoutRecord(t *testing.T) {
	b := newBench(t)
	dir := filepath.Join(b.dir, "containers")
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir, nil, 0o600); err != nil { // no directory can be made below it
		t.Fatal(err)
	}
	req := container.CreateRequest{Config: &container.Config{Image: "busybox", Volumes: map[string]struct{}{"/anonymous": {}}}, HostConfig: &container.HostConfig{}}
	if got, err := b.e.ContainerCreate(t.Context(), "web", req, ""); err == nil {
		t.Errorf("created %s without a record", got.ID)
	}
	if n := len(b.e.containers.All()); n != 0 {
		t.Errorf("%d containers are left", n)
	}
	if l := b.e.volumes.List(); len(l) != 0 {
		t.Errorf("volumes are left: %v", l)
	}
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := b.e.ContainerCreate(t.Context(), "web", req, ""); err != nil {
		t.Errorf("the name is not free again: %v", err)
	}
}
