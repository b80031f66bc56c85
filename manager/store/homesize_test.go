package store

import (
	"slices"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
)

func TestSizedVolumeHasHome(t *testing.T) {
	var c swarm.ContainerSpec
	for _, driver := range []string{"local", "plugin"} {
		c.Mounts = append(c.Mounts, mount.Mount{Type: mount.TypeVolume, Source: driver,
			VolumeOptions: &mount.VolumeOptions{DriverConfig: &mount.Driver{Name: driver, Options: map[string]string{"size": "1g"}}}})
	}
	if got := homeVolumes(&swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &c}}); !slices.Equal(got, []string{"local"}) {
		t.Errorf("volumes with a home: %v, want local", got)
	}
}
