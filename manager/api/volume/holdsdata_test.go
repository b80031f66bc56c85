package volume

import (
	"testing"

	"github.com/moby/moby/api/types/mount"
)

func TestWhetherAMountHoldsData(t *testing.T) {
	type answers struct{ mayHold, mayKeep, mayShare, lasts bool }
	all := answers{mayHold: true, mayKeep: true, mayShare: true, lasts: true}

	tests := []struct {
		name  string
		mount mount.Mount
		want  answers
	}{
		{"a named volume", mount.Mount{Type: mount.TypeVolume, Source: "db"}, all},
		{"a cluster volume", mount.Mount{Type: mount.TypeCluster, Source: "db"}, all},
		{"a folder", mount.Mount{Type: mount.TypeBind, Source: "/srv/db"}, all},
		{"a read-only volume", mount.Mount{Type: mount.TypeVolume, Source: "db", ReadOnly: true}, answers{mayShare: true}},
		{"a read-only folder", mount.Mount{Type: mount.TypeBind, Source: "/srv/db", ReadOnly: true}, answers{}},
		{"an anonymous volume", mount.Mount{Type: mount.TypeVolume}, answers{mayHold: true, mayKeep: true}},
		{"a socket", mount.Mount{Type: mount.TypeBind, Source: "/run/docker.sock"}, answers{mayHold: true, mayKeep: true, mayShare: true}},
		{"an image", mount.Mount{Type: mount.TypeImage, Source: "tools"}, answers{mayHold: true}},
		{"a tmpfs", mount.Mount{Type: mount.TypeTmpfs}, answers{}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			m := test.mount
			got := answers{mayHold: MayHoldData(m), mayKeep: MayKeepWrites(m), mayShare: MayShareData(m), lasts: WritesLastingData(m)}
			if got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}
