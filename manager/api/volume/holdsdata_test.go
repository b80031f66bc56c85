package volume

import (
	"testing"

	"github.com/moby/moby/api/types/mount"
)

func TestWhetherAMountMayKeepWrites(t *testing.T) {
	tests := []struct {
		name  string
		mount mount.Mount
		want  bool
	}{
		{"a named volume", mount.Mount{Type: mount.TypeVolume, Source: "db"}, true},
		{"a cluster volume", mount.Mount{Type: mount.TypeCluster, Source: "db"}, true},
		{"a folder", mount.Mount{Type: mount.TypeBind, Source: "/srv/db"}, true},
		{"a read-only volume", mount.Mount{Type: mount.TypeVolume, Source: "db", ReadOnly: true}, false},
		{"a read-only folder", mount.Mount{Type: mount.TypeBind, Source: "/srv/db", ReadOnly: true}, false},
		{"an anonymous volume", mount.Mount{Type: mount.TypeVolume}, true},
		{"a socket", mount.Mount{Type: mount.TypeBind, Source: "/run/docker.sock"}, true},
		{"an image", mount.Mount{Type: mount.TypeImage, Source: "tools"}, false},
		{"a tmpfs", mount.Mount{Type: mount.TypeTmpfs}, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := MayKeepWrites(test.mount); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
