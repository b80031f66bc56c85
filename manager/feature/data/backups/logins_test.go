package backups

import (
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
)

func TestIsBesideData(t *testing.T) {
	container := &swarm.ContainerSpec{Image: "postgres:17", Mounts: []mount.Mount{
		{Source: "pg", Target: "/var/lib/postgresql/data"},
		{Source: "dumps", Target: "/dumps"},
	}}
	tests := []struct {
		name, volume string
		want         bool
	}{
		{name: "the data directory", volume: "pg"},
		{name: "another mount", volume: "dumps", want: true},
		{name: "a volume of the image", volume: "anonymous"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := isBesideData(container, []string{test.volume}); got != test.want {
				t.Errorf("got %v", got)
			}
		})
	}
}
