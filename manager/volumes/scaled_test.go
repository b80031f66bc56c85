package volumes_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestTheMarkOfASingleReplicaWaitsForItsLevel(t *testing.T) {
	for _, test := range []struct {
		name     string
		level    uint32
		replicas uint64 // when the level rises
		want     string // the node that the first replica waits for after a scale-up
	}{
		{"the released level", api.LevelData, 1, ""},
		{"written before the upgrade", api.LevelCallers, 1, "a"},
		{"stopped during the upgrade", api.LevelCallers, 0, "a"},
		{"scaled before the upgrade", api.LevelCallers, 2, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := blog{emptyClusterAt(t, api.LevelData)}
			b.beginDeploy()
			b.scale(blogService("db"), 1)
			data := anonymousAt("/data")
			data.Tasks = []string{b.run("db", "a", data)}
			b.lists("a", data)

			b.scale(blogService("db"), test.replicas)
			b.raiseLevel(test.level)
			b.scale(blogService("db"), 2)

			b.play("down a")
			b.wantNext("db", test.want)
		})
	}
}

func (b blog) raiseLevel(level uint32) {
	var record *api.ClusterRecord
	b.read(func(tx store.ReadTx, _ *volumes.Catalog) { record = proto.CloneOf(tx.Cluster()) })
	record.FeatureLevel = level
	b.commit(&api.Change{Kind: &api.Change_PutCluster{PutCluster: record}})

	var changes loop.Changes
	b.read(func(tx store.ReadTx, _ *volumes.Catalog) {
		changes, _ = new(volumes.Adopter).Step(tx, loop.Keys{Keys: []store.Key{{Kind: store.KindCluster}}}, b.now)
	})
	for _, change := range changes {
		b.commit(change.Txn.Changes...)
	}
}
