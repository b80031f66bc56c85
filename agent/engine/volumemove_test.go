package engine

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"

	"skein/agent/api/dockerapi"
	"skein/agent/volumes"
)

func TestVolumeMove(t *testing.T) {
	b := newBench(t)
	id := b.run("db", container.HostConfig{Binds: []string{"data:/data"}})
	if err := os.WriteFile(filepath.Join(b.e.volumes.Path("data"), "file"), []byte("precious"), 0o640); err != nil {
		t.Fatal(err)
	}
	labels := map[string]string{"of": "shop"}
	if _, _, err := b.e.volumes.Create(volumes.Volume{Name: "labelled", Labels: labels}); err != nil {
		t.Fatal(err)
	}
	never := func(map[string]string, func(io.Writer) error) (bool, error) {
		t.Error("a volume in use was sent")
		return true, nil
	}
	if err := b.e.Volumes.SendVolume(t.Context(), "data", never); !cerrdefs.IsConflict(err) {
		t.Errorf("while a container runs: %v", err)
	}
	if err := b.e.ContainerStop(t.Context(), id, dockerapi.StopOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := b.e.Volumes.SendVolume(t.Context(), "data", never); !cerrdefs.IsConflict(err) {
		t.Errorf("while a container has it that may start again: %v", err)
	}
	if err := b.e.ContainerRemove(t.Context(), id, false, false); err != nil {
		t.Fatal(err)
	}

	failed := errors.New("the other node is gone")
	for _, c := range []struct {
		name   string
		remove bool
		err    error
	}{{"data", true, failed}, {"data", false, nil}, {"labelled", true, nil}, {"data", true, nil}} {
		var got bytes.Buffer
		err := b.e.Volumes.SendVolume(t.Context(), c.name, func(l map[string]string, save func(io.Writer) error) (bool, error) {
			if c.name == "labelled" && !maps.Equal(l, labels) {
				t.Errorf("labels %v", l)
			}
			return c.remove, errors.Join(save(&got), c.err)
		})
		if !errors.Is(err, c.err) {
			t.Errorf("%+v: %v", c, err)
		}
		if _, err := b.e.volumes.Get(c.name); cerrdefs.IsNotFound(err) != (c.remove && c.err == nil) {
			t.Errorf("%+v: afterwards %v", c, err)
		}
		if c.name != "data" {
			continue
		}
		if err := b.e.Volumes.ReceiveVolume(t.Context(), "cut", nil, bytes.NewReader(got.Bytes()[:got.Len()/2])); err == nil {
			t.Error("half a volume was taken")
		}
		if _, err := b.e.volumes.Get("cut"); !cerrdefs.IsNotFound(err) {
			t.Errorf("half a volume left: %v", err)
		}
		if !c.remove || c.err != nil {
			if err := b.e.Volumes.ReceiveVolume(t.Context(), "data", nil, &got); !cerrdefs.IsConflict(err) {
				t.Errorf("over a volume that is there: %v", err)
			}
			continue
		}
		if err := b.e.Volumes.ReceiveVolume(t.Context(), "data", labels, &got); err != nil {
			t.Fatal(err)
		}
		v, err := b.e.volumes.Get("data")
		if text, rerr := os.ReadFile(filepath.Join(b.e.volumes.Path("data"), "file")); err != nil || rerr != nil || string(text) != "precious" || !maps.Equal(v.Labels, labels) {
			t.Errorf("after the way back: %q, %v, %v, %v", text, v.Labels, err, rerr)
		}
	}
}
