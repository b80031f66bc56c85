package volumes_test

import (
	"testing"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/volumes"
)

func TestBindClearedByReboot(t *testing.T) {
	const path = "/tmp/cache"
	for _, test := range []struct {
		name, clearedID               string
		isFolder, isFile, wantMissing bool
	}{
		{name: "a directory", clearedID: "x"},
		{name: "a project folder", clearedID: "x", isFolder: true, wantMissing: true},
		{name: "a single file", clearedID: "x", isFile: true, wantMissing: true},
		{name: "other data than the recorded", clearedID: "y", wantMissing: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := emptyCluster(t)
			if test.isFolder {
				c.commit(volumes.RecordFolder("shop", path))
			}
			bind := &volumepb.Found{Name: path, Kind: string(volume.Bind), Id: "x", Generation: 1, SingleFile: test.isFile}
			c.change(func(k *volumes.Catalog) error {
				k.Report(&volumepb.ReportRequest{NodeId: "a", Found: []*volumepb.Found{bind}})
				return nil
			})

			c.change(func(k *volumes.Catalog) error {
				k.Report(&volumepb.ReportRequest{NodeId: "a", Cleared: []*volumepb.Stamp{{Name: path, Id: test.clearedID, Generation: 1}}})
				cp := k.On(path, "a")
				if isMissing := cp != nil && cp.State == volume.Missing; isMissing != test.wantMissing {
					t.Errorf("the record is %+v, want missing: %v", cp, test.wantMissing)
				}
				return nil
			})
		})
	}
}
