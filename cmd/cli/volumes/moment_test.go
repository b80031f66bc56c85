package volumes

import (
	"strings"
	"testing"
	"testing/quick"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
)

func TestEachListedTimeIsReadBackExactly(t *testing.T) {
	readsBack := func(milliseconds uint32) bool {
		at := time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(milliseconds) * time.Millisecond)
		name := backup.Name{Kind: backup.Volume, Subject: "pg", Host: "n1", Time: at, Cluster: "c"}
		for _, shown := range []string{
			backupTable.Row(backup.Backup{Name: name})[5],
			historyTable.Row(volume.Point{Time: at, Members: []volume.Member{{}}})[0],
			strings.Split(name.File(), "-")[2],
			at.String(), // --format '{{.Time}}'
		} {
			if got, err := parseMoment(shown); err != nil || !got.Equal(at) {
				t.Logf("%s is read as %v: %v", shown, got, err)
				return false
			}
		}
		return true
	}
	if err := quick.Check(readsBack, nil); err != nil {
		t.Error(err)
	}
}
