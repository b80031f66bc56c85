package diagnose

import (
	"testing"

	"skein/manager/api/backup"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/volume"
)

func TestBackupRoom(t *testing.T) {
	const gib = 1 << 30
	// Node b has two volumes of 10 GiB on a disk of 100, of which 2 stay free.
	for name, test := range map[string]struct {
		free, reserve uint64
		kind          backup.Kind
		secondService string
		want          int
	}{
		"plenty of room":      {30, 0, backup.Volume, "app", 0},
		"it only just fits":   {23, 0, backup.Volume, "app", 1},
		"it does not fit":     {15, 0, backup.Volume, "app", 1},
		"a manager's reserve": {30, 8, backup.Volume, "app", 1},
		"separate snapshots":  {15, 0, backup.Volume, "other", 0},
		"dumps":               {5, 0, backup.Dump, "app", 0},
	} {
		w := newWorld()
		copies := []volume.Copy{{NodeID: "id-b", Size: 10 * gib, Users: []string{"app"}}}
		w.paths[volume.Path] = []volume.Volume{{Name: "db", Copies: copies}, {Name: "uploads", Copies: copies}}
		w.paths[endpoint.GetBackupStatus.Path] = []backup.Status{
			{Kind: test.kind, Name: "db", Service: "app"},
			{Kind: test.kind, Name: "uploads", Service: test.secondService},
		}
		w.reports["b"].Disks = []checkup.Disk{{Bytes: checkup.Usage{Free: test.free * gib, Total: 100 * gib}, Reserve: test.reserve * gib}}
		cluster := newCluster(t.Context(), w.get)
		cluster.nodes = w.nodes
		if found := cluster.checkBackupRoom(); len(found) != test.want {
			t.Errorf("%s: got %+v, want %d findings", name, found, test.want)
		}
	}
}
