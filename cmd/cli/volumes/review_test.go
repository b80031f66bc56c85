package volumes

import (
	"strings"
	"testing"

	"skein/manager/api/volume"
)

func TestRestorePlanSaysWhatBecomesOfTheStandby(t *testing.T) {
	members := []volume.Member{{Name: "pg"}}
	backup := volume.Point{Kind: volume.BackupPoint, Members: members}
	for _, newer := range []volume.Point{backup, {Kind: volume.StandbyPoint, Members: members}} {
		var out strings.Builder
		printPlan(&out, volume.Plan{Action: volume.Restore, Point: &backup, Newer: []volume.Point{newer}})
		want := newer.Kind == volume.StandbyPoint
		for _, text := range []string{`failover pg" instead`, "pg.standby-"} {
			if strings.Contains(out.String(), text) != want {
				t.Errorf("want %q: %v, in:\n%s", text, want, &out)
			}
		}
	}
}
