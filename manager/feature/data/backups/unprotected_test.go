package backups

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestWhatTheSettingOfAStackLeavesOut(t *testing.T) {
	for _, test := range []struct {
		name, volume, advice string
		isUnsavedFile        bool
	}{
		{name: "a single file", volume: "/shop/file", advice: backup.SingleFile.Advice(), isUnsavedFile: true},
		{name: "a file of the node", volume: "/mnt/file", advice: backup.OutsideProject.Advice()},
		{name: "turned off", volume: "v", advice: backup.TurnedOff.Advice()},
		{name: "a folder without data", volume: "/shop/unwritten", advice: "has written"},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t)
			w.changeShop([]string{"default"})
			w.runService("web", test.volume, "enabled=off")

			outcomes, err := w.runNow(t.Context(), feature.Request{}, backup.Selection{Volumes: []string{test.volume}})
			w.must(err)
			if !outcomes[0].Failed || !strings.Contains(outcomes[0].Message, test.advice) {
				t.Errorf("got %+v, want the advice %q", outcomes, test.advice)
			}

			w.must(w.Store.View(func(tx store.ReadTx) {
				if files := SingleFiles(tx); slices.Contains(files["web"], test.volume) != test.isUnsavedFile {
					t.Errorf("the single files are %v", files)
				}
			}))
		})
	}
}

func TestAStackInPlaceOfAVolume(t *testing.T) {
	w := newWorld(t)
	w.changeShop([]string{"default"})
	w.runService("web", "v", "enabled=off")

	outcomes, err := w.runNow(t.Context(), feature.Request{}, backup.Selection{Volumes: []string{"shop"}})
	w.must(err)
	if !outcomes[0].Failed || !strings.Contains(outcomes[0].Message, "--stack shop") {
		t.Errorf("got %+v, want the advice to use --stack", outcomes)
	}
}

func TestAPlanAdvisesNoSettingForAVolumeThatIsTurnedOff(t *testing.T) {
	w := newWorld(t)
	w.changeShop([]string{"default"})
	w.runService("web", "v", "enabled=off")

	planned := []volume.Planned{{Name: "v", Kind: volume.Named, Effect: volume.Kept}}
	w.must(w.Store.View(func(tx store.ReadTx) { Annotate(tx, "shop", planned) }))

	if got := planned[0]; !got.NoBackup || !got.BackupOff || got.BackupAdvice != backup.TurnedOff.Advice() {
		t.Errorf("got %+v, want the advice for a volume that is turned off", got)
	}
}

func TestAPlanKnowsThatABoundFolderIsTurnedOff(t *testing.T) {
	bound := func(name string) mount.Mount {
		driver := &mount.Driver{Options: map[string]string{"type": "none", "o": "bind", "device": "/srv/" + name}}
		return mount.Mount{Type: mount.TypeVolume, Source: name, Target: "/" + name, VolumeOptions: &mount.VolumeOptions{DriverConfig: driver}}
	}
	w := newWorld(t)
	spec, err := json.Marshal(swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Name: "web", Labels: map[string]string{api.StackLabel: "shop", backup.Label + ".v.enabled": "off"}},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "web", Mounts: []mount.Mount{bound("v"), bound("other")}}},
	})
	w.must(err)
	w.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "web", Name: "web", SpecJson: spec}}})

	planned := []volume.Planned{{Name: "/srv/v", Kind: volume.Bind, Effect: volume.Bound}, {Name: "/srv/other", Kind: volume.Bind, Effect: volume.Bound}}
	w.must(w.Store.View(func(tx store.ReadTx) { Annotate(tx, "shop", planned) }))

	if !planned[0].BackupOff || planned[1].BackupOff || !planned[1].NoBackup {
		t.Errorf("got %+v, want only the first turned off", planned)
	}
}

func TestOnlyAStackWithoutARecordIsAdvisedToDeployAgain(t *testing.T) {
	for _, test := range []struct {
		name       string
		isRecorded bool
	}{
		{name: "deployed by an older version"},
		{name: "deployed by this one", isRecorded: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			const advice = "one more deploy"
			w := newWorld(t)
			w.runService("web", "/srv/photos")
			if test.isRecorded {
				w.withCatalog(func(tx store.WriteTx, c *volumes.Catalog) { tx.Add(c.RecordFile("shop", nil)) })
			}

			w.must(w.Store.View(func(tx store.ReadTx) {
				if got := backup.OutsideProject.AdviceFor(unprotected(tx)); strings.Contains(got, advice) == test.isRecorded {
					t.Errorf("the status advises %q", got)
				}

				planned := []volume.Planned{{Name: "/srv/photos", Kind: volume.Bind, Effect: volume.Bound}}
				Annotate(tx, "shop", planned)
				if got := planned[0].BackupAdvice; got == "" || strings.Contains(got, advice) {
					t.Errorf("the plan advises %q", got)
				}
			}))
		})
	}
}
