package images

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

// deployFour makes v1 to v4 on m1, and deploys each as the service web of the stack shop. The store stamps revisions with the real time,
// so images are made an hour before that.
func (f *fleet) deployFour(how string) {
	f.now = f.now.Add(-time.Hour)

	for i := 1; i <= 4; i++ {
		image := f.name("m1", how, "app:latest", fmt.Sprint("v", i))
		f.service("web", image)
		storetest.Commit(f.t, f.store, stackRevisions.Put(fmt.Sprint("shop.", i), revisionOf(image)))
	}

	f.now = time.Now()
}

func revisionOf(image string) stackRevision {
	return stackRevision{map[string]struct{ Spec *swarm.ServiceSpec }{"web": {specOf(image)}}}
}

func (f *fleet) pinned(word string) string { return "app:latest@" + f.digest(word) }

// startTask gives the service web a task of its current revision.
func (f *fleet) startTask() {
	var revision uint64
	f.store.View(func(tx store.ReadTx) { revision = tx.Service("web").Revision })

	task := &api.TaskCreate_Item{Slot: 1, Generation: 1, Desired: uint32(api.TaskRunning)}
	create := &api.TaskCreate{ServiceId: "web", Revision: revision, Items: []*api.TaskCreate_Item{task}}
	storetest.Commit(f.t, f.store, &api.Change{Kind: &api.Change_CreateTasks{CreateTasks: create}})
}

func TestWhichOldVersionsAFullDiskTakes(t *testing.T) {
	for _, test := range []struct {
		name, how, node string
		then            func(*fleet)
		want            string
	}{
		{name: "all but the current and the previous one, the oldest first", want: "v1 v2"},
		{name: "the stack's plain rollback skips a bad version", want: "v1", then: func(f *fleet) {
			f.stackVersions = []*swarm.ServiceSpec{specOf(f.pinned("v2"))}
		}},
		{name: "a failing deploy returns to one", want: "v2", then: func(f *fleet) {
			storetest.Commit(f.t, f.store, stackFallbacks.Put("shop", revisionOf(f.pinned("v1"))))
		}},
		{name: "another service runs one", want: "v2", then: func(f *fleet) { f.service("other", f.pinned("v1")) }},
		{name: "a task of a paused update runs one", want: "v1 v2 v3 v5", then: func(f *fleet) {
			f.startTask()
			for _, word := range []string{"v5", "v6", "v7"} {
				f.now = time.Now().Add(-time.Minute)
				f.service("web", f.name("m1", "build", "app:latest", word))
			}
		}},
		{name: "a removed stack", want: "v1 v2 v3", then: func(f *fleet) {
			storetest.Commit(f.t, f.store, &api.Change{Kind: &api.Change_DeleteService{DeleteService: "web"}})
			f.stackVersions = []*swarm.ServiceSpec{specOf(f.pinned("v4"))}
		}},
		{name: "a person has tagged one", want: "v2", then: func(f *fleet) {
			f.has["m1"] = f.has["m1"][1:]
			f.now = f.now.Add(-time.Hour)
			f.name("m1", "tag", "app:stable", "v1")
		}},
		{name: "an undone edit is about to be deployed", want: "v2", then: func(f *fleet) {
			f.has["m1"] = f.has["m1"][1:]
			f.name("m1", "build", "app:latest", "v1")
		}},
		{name: "that deploy never came", want: "v2 v1", then: func(f *fleet) {
			f.has["m1"] = f.has["m1"][1:]
			f.name("m1", "build", "app:latest", "v1")
			f.now = f.now.Add(unusedFor)
		}},
		{name: "loaded originals", how: "load"},
		{name: "their copies", how: "load", node: "m2", want: "v1 v2", then: func(f *fleet) {
			f.has["m2"] = f.has["m1"]
			f.sync("m1")
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newFleet(t, "m1", "m2")
			f.deployFour(cmp.Or(test.how, "build"))
			if test.then != nil {
				test.then(f)
			}

			node := cmp.Or(test.node, "m1")
			reply := f.report(node, nil)
			var got []string
			for _, old := range reply.Old {
				got = append(got, f.words[old.Digest])
				if !old.Named {
					t.Errorf("%s would go from a disk with room", f.words[old.Digest])
				}
			}

			if !slices.Equal(got, strings.Fields(test.want)) {
				t.Errorf("may go: %q, want %q", got, test.want)
			}
			if len(reply.Needed) != len(f.has[node]) {
				t.Errorf("a prune leaves %d of %d images", len(reply.Needed), len(f.has[node]))
			}
		})
	}
}

func TestOldVersionsAreCopiedOnlyToNodesWithRoom(t *testing.T) {
	for _, test := range []struct {
		name, tight, wantOldOn string
		wantAwaited            int
	}{
		{name: "room", wantOldOn: "m1 m2", wantAwaited: 4},
		{name: "no room", tight: "m2", wantOldOn: "m1", wantAwaited: 2},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newFleet(t, "m1", "m2")
			f.tight = test.tight
			f.deployFour("build")
			f.sync("m1")
			f.sync("m2")

			if awaited, err := f.OnlyOn("m1"); err != nil || len(awaited) != test.wantAwaited {
				t.Errorf("the removal of m1 waits for %q, %v; want %d images", awaited, err, test.wantAwaited)
			}

			f.settle("v3", "m1 m2")
			f.settle("v1", test.wantOldOn)
		})
	}
}

func TestWhichVersionsABackupHas(t *testing.T) {
	for _, test := range []struct {
		name, stackReturnsTo string
		isRemoved            bool
		want                 string
	}{
		{name: "the current and the previous one", stackReturnsTo: "v3", want: "v3 v4"},
		{name: "the stack's plain rollback skips a bad version", stackReturnsTo: "v2", want: "v2 v3 v4"},
		{name: "a removed stack", stackReturnsTo: "v4", isRemoved: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newFleet(t, "m1")
			f.deployFour("build")
			f.stackVersions = []*swarm.ServiceSpec{specOf(f.pinned(test.stackReturnsTo))}

			for _, word := range []string{"v3", "v4"} {
				spec := specOf(f.pinned(word))
				spec.Labels = map[string]string{api.StackLabel: "shop"}
				encoded, _ := json.Marshal(spec)
				record := &api.ServiceRecord{Id: "web", Name: "web", SpecJson: encoded}
				storetest.Commit(t, f.store, &api.Change{Kind: &api.Change_PutService{PutService: record}})
			}
			if test.isRemoved {
				storetest.Commit(t, f.store, &api.Change{Kind: &api.Change_DeleteService{DeleteService: "web"}})
			}

			var saved []Own
			f.store.View(func(tx store.ReadTx) { saved = OwnInUse(tx, f.cfg.StackVersions) })

			var got []string
			for _, image := range saved {
				word := f.words[image.Digest.String()]
				got = append(got, word)
				if image.ForRollback == (word == "v4") {
					t.Errorf("%s is only for a rollback: %v", word, image.ForRollback)
				}
			}
			slices.Sort(got)
			if !slices.Equal(got, strings.Fields(test.want)) {
				t.Errorf("saved: %q, want %q", got, test.want)
			}
		})
	}
}
