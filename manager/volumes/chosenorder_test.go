package volumes_test

import (
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/manager/volumes"
)

func TestOnlyAWrittenOrderIsWarnedOfForAnAnonymousVolume(t *testing.T) {
	for _, test := range []struct {
		name        string
		isChosen    bool
		mounts      []mount.Mount
		wantWarning bool
	}{
		{name: "the file asks for start-first", wantWarning: true},
		{name: "Skein has chosen it", isChosen: true},
		{name: "the file adds a named volume", isChosen: true, mounts: []mount.Mount{{Type: mount.TypeVolume, Source: "data", Target: "/data"}}, wantWarning: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := withAnonymousVolume(t, volume.UnnamedName("db", 1, "/data/pg"))
			c.commit(updatestate.SetDefaultOrder("db", test.isChosen))

			c.store.View(func(tx store.ReadTx) {
				next := spec("db", 1, mount.Mount{})
				next.TaskTemplate.ContainerSpec.Mounts = test.mounts
				next.Labels = tx.Service("db").Spec.Labels
				next.UpdateConfig = &swarm.UpdateConfig{Order: swarm.UpdateOrderStartFirst}

				notices, err := volumes.Open(tx, nil).CheckWriters(next, nil)
				if err != nil || (len(notices) > 0) != test.wantWarning {
					t.Errorf("got %q and %v, want a warning: %v", notices, err, test.wantWarning)
				}
			})
		})
	}
}
