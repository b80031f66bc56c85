package volumes_test

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestARestoredBackupBringsItsIdentityUntilAReset(t *testing.T) {
	c := withAnonymousVolume(t, volume.UnnamedName("db", 2, "/other"))
	identityAfter := func(decision func(*volumes.Catalog) error) (identity string) {
		t.Helper()
		c.change(func(k *volumes.Catalog) error {
			if err := decision(k); err != nil {
				t.Fatal(err)
			}
			return nil
		})
		c.store.View(func(tx store.ReadTx) { identity = volumes.Open(tx, nil).Data("data")[0].Identity() })
		return identity
	}
	restored := identityAfter(func(k *volumes.Catalog) error {
		_, err := k.Adopt(volume.Request{Name: "data", Node: "a", Force: true, Identity: "0a1b2c3d"}, time.Now())
		return err
	})
	moved := identityAfter(func(k *volumes.Catalog) error {
		move := &api.VolumeMove{Volumes: []string{"data"}, FromNode: "a", ToNode: "b"}
		move.Volumes = append(move.Volumes, k.AnonymousLeftBehind(move)...)
		return k.Move(move)
	})
	reset := identityAfter(func(k *volumes.Catalog) error {
		if err := k.Forget(k.On("data", "a"), true); err != nil {
			return err
		}
		_, err := k.Reset(volume.Request{Name: "data", Node: "a"}, time.Now())
		return err
	})
	if restored != "0a1b2c3d" || moved != restored || reset == restored {
		t.Errorf("the identity is %s after the restore, %s after a move, and %s after a reset", restored, moved, reset)
	}
}

func TestARestoreAfterTheLastCopyWasGivenUpGoesWhereItsServiceMayRun(t *testing.T) {
	c := withAnonymousVolume(t, volume.UnnamedName("db", 2, "/other"))
	c.change(func(k *volumes.Catalog) error { return k.Forget(k.On("data", "a"), true) })
	c.store.View(func(tx store.ReadTx) {
		onlyB := func(_ *swarm.ServiceSpec, n *store.Node) bool { return n.Id == "b" }
		for name, want := range map[string]string{"data": "b", "unused": "a"} {
			to, err := volumes.Open(tx, onlyB).Target(volume.Request{Name: name, Near: "a", Force: true}, false)
			if err != nil || to.NodeID != want {
				t.Errorf("%s goes to %q, %v: want %s", name, to.NodeID, err, want)
			}
		}
	})
}
