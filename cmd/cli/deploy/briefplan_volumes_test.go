package deploy

import (
	"testing"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

func TestBriefPlanShowsWhenAnAnonymousVolumeBeginsToHold(t *testing.T) {
	kept := volume.Planned{Name: volume.UnnamedName("shop_web", 1, "/data"), Kind: volume.Unnamed, Effect: volume.Kept, Note: volume.NoteOnAnonymous("web", true)}
	for _, test := range []struct {
		name    string
		changes []project.Change
		shown   int
	}{
		{"nothing else changes", nil, 1},
		{"another service changes", []project.Change{{Kind: "service", Name: "shop_db", Action: project.Update}}, 1},
		{"an ordinary update", []project.Change{{Kind: "service", Name: "shop_web", Action: project.Update}}, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := notableVolumes(project.Plan{Changes: test.changes, Volumes: []volume.Planned{kept}}); len(got) != test.shown {
				t.Errorf("got %v, want %d volumes", got, test.shown)
			}
		})
	}
}
