package backups

import (
	"slices"
	"testing"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes/history"
)

func planOfFolders(second int64, names ...string) volume.Plan {
	point := &volume.Point{Kind: volume.BackupPoint, Time: time.Unix(second, 0)}
	for _, name := range names {
		point.Members = append(point.Members, volume.Member{Name: name})
	}
	return volume.Plan{Volumes: names, Point: point}
}

func TestNestedFoldersAreUnpackedOnce(t *testing.T) {
	unpacked, inner := splitInner(planOfFolders(1, "/p/data/a/b", "/p/data", "/p/data/a", "/p/database", "db"))
	want := []string{"/p/data", "/p/database", "db"}
	if !slices.Equal(unpacked.Volumes, want) || !slices.Equal(unpacked.Point.Names(), want) || len(inner) != 2 {
		t.Errorf("unpacks %v of %v, with %v inside", unpacked.Volumes, unpacked.Point.Names(), inner)
	}
}

func TestNestedFolderWithItsOwnBackup(t *testing.T) {
	const outer, inner = "/p/data", "/p/data/media"
	for _, test := range []struct {
		name           string
		savedAt        int64 // The outer one was saved at 2.
		selected, only bool
		asks, refused  bool
	}{
		{name: "older", savedAt: 1},
		{name: "newer", savedAt: 3, asks: true},
		{name: "newer, and restored too", savedAt: 3, selected: true},
		{name: "to be left alone", savedAt: 2, only: true, refused: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			ofInner := planOfFolders(test.savedAt, inner)
			r := restoration{found: survey{History: history.History{*ofInner.Point}}}
			r.Only = test.only
			plans := []volume.Plan{planOfFolders(2, outer)}
			if test.selected {
				plans = outerFirst([]volume.Plan{ofInner, plans[0]})
			}

			first := &plans[0]
			r.noteInner(first, outer, inner, plans[1:])
			isSilent := first.Refusal == "" && len(first.Notes) == 0
			if first.Volumes[0] != outer || isSilent || first.Risky() != test.asks || (first.Refusal != "") != test.refused {
				t.Errorf("the first plan is %+v", first)
			}
		})
	}
}

func TestInnerFolderWithoutABackupComesWithTheOuter(t *testing.T) {
	w := newWorld(t)
	w.HooksRunSince = func(store.ReadTx, string, time.Time) (_, _ []string) { return nil, nil }
	w.commit(StackDefaults.Put("shop", backup.Settings{"to": "nas"}))
	w.runService("web", "/shop/data")
	w.runService("media", "/shop/data/media")
	name := backup.Name{Kind: backup.Volume, Subject: "/shop/data", Host: "n", Time: time.Unix(1e9, 0), Cluster: "former"}
	w.node.files[name.File()] = []byte("archive")

	plans, err := w.answerPlan(t.Context(), feature.Request{}, backup.Restore{Selection: backup.Selection{Stack: "shop", Cluster: "former"}})
	w.must(err)
	if len(plans) != 1 || !unpacksFiles(plans[0]) {
		t.Errorf("want only the restore of the outer folder: %+v", plans)
	}
}
