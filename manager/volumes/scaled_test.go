package volumes_test

import (
	"encoding/json"
	"testing"

	"skein/manager/api"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestASingleReplicaIsMarkedAfterAnUpgrade(t *testing.T) {
	for _, test := range []struct {
		name     string
		replicas uint64 // at the upgrade
		want     string // the node that the first replica waits for after a scale-up
	}{
		{"written before the upgrade", 1, "a"},
		{"stopped during the upgrade", 0, "a"},
		{"scaled before the upgrade", 2, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBlog(t)
			b.scale(blogService("db"), 1)
			data := anonymousAt("/data")
			data.Tasks = []string{b.run("db", "a", data)}
			b.lists("a", data)
			b.removeFromRecords("HeldSingle")

			b.scale(blogService("db"), test.replicas)
			b.elect()
			b.scale(blogService("db"), 2)

			b.play("down a")
			b.wantNext("db", test.want)
		})
	}
}

// removeFromRecords makes the records of volumes those of a release that did not know some fields.
func (b blog) removeFromRecords(names ...string) {
	const records store.Collection[map[string]json.RawMessage] = "volumes"

	var changes []*api.Change
	b.read(func(tx store.ReadTx, _ *volumes.Catalog) {
		for _, doc := range records.List(tx, "") {
			for _, name := range names {
				delete(doc.Value, name)
			}
			changes = append(changes, records.Put(doc.Name, doc.Value))
		}
	})
	b.commit(changes...)
}

// elect does what a new leader does first.
func (b blog) elect() {
	var changes loop.Changes
	b.read(func(tx store.ReadTx, _ *volumes.Catalog) {
		changes, _ = new(volumes.Adopter).Step(tx, loop.Keys{All: true}, b.now)
	})
	for _, change := range changes {
		b.commit(change.Txn.Changes...)
	}
}
