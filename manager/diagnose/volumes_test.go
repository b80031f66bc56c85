package diagnose

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
)

func TestFixForALostVolume(t *testing.T) {
	const fromFile = `skein volume restore pg "${BACKUP:?}"`
	for name, c := range map[string]struct {
		status backup.Status
		want   string
	}{
		"it has a backup":          {backup.Status{Name: "pg", Last: time.Now()}, "skein backup restore pg"},
		"its first is yet to come": {backup.Status{Name: "pg"}, fromFile},
		"another volume has one":   {backup.Status{Name: "uploads", Last: time.Now()}, fromFile},
	} {
		known := &cluster{backups: func() []backup.Status { return []backup.Status{c.status} }}
		if got := known.replaceVolume(volume.Volume{Name: "pg", Kind: volume.Named}).Command; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		known.volumes = func() []volume.Volume {
			return []volume.Volume{{Name: "pg", Copies: []volume.Copy{{NodeID: "a", Bound: true}}}}
		}
		if note := known.withRestores(Fix{}, "a").Note; strings.Contains(note, "backup restore pg") == (c.want == fromFile) {
			t.Errorf("%s: for its node: %q", name, note)
		}
	}
}

func TestFixForAVolumeWithANewerCopy(t *testing.T) {
	v := volume.Volume{Name: "wal", Kind: volume.Named, Copies: []volume.Copy{{State: volume.Conflict}}}
	v.NewerCopy = &volume.NewerCopy{Name: "wal.restored-20260101-000000", NodeID: "a"}

	const want = "skein volume adopt --spare wal.restored-20260101-000000 wal a"
	if got := new(cluster).replaceVolume(v).Command; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
