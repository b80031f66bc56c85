package volumes_test

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

var etcFolder = mount.Mount{Type: mount.TypeBind, Source: "/etc/letsencrypt", Target: "/certs"}

// recordEtcFolder does what the leader does for running tasks. Each node that it asks reports a folder.
func (b blog) recordEtcFolder() {
	var uses []volumes.FolderUse
	b.read(func(_ store.ReadTx, k *volumes.Catalog) { uses = k.UnrecordedUses() })

	for _, use := range uses {
		b.lists(use.Node, &volumepb.Found{Name: use.Folder, Kind: string(volume.Bind), Id: use.Node, Generation: 1})
		b.change(func(k *volumes.Catalog) error {
			k.RecordUse(use)
			return nil
		})
	}
}

func TestSingleReplicaWaitsForItsFolderBelowEtc(t *testing.T) {
	letGo := func(b blog, web *swarm.ServiceSpec) {
		web.Labels[store.LabelVolumeHome] = "off"
		b.put(web)
	}

	for _, test := range []struct {
		name     string
		isTooOld bool // the node
		replicas uint64
		then     func(blog, *swarm.ServiceSpec)
		slot     uint64
		wantNode string
	}{
		{name: "it stays", wantNode: "a"},
		{name: "its node is down", then: func(b blog, _ *swarm.ServiceSpec) { b.play("down a") }, wantNode: "a"},
		{name: "the only replica has another slot", slot: 2, wantNode: "a", then: func(b blog, _ *swarm.ServiceSpec) {
			remove := &api.TaskDesire{TaskIds: []string{api.TaskID("web", 1, "", b.tasks)}, Desired: uint32(api.TaskRemove)}
			b.commit(&api.Change{Kind: &api.Change_DesireTasks{DesireTasks: remove}})
		}},
		{name: "the first of further replicas", then: func(b blog, web *swarm.ServiceSpec) { b.scale(web, 2) }, wantNode: "a"},
		{name: "a further replica", then: func(b blog, web *swarm.ServiceSpec) { b.scale(web, 2) }, slot: 2},
		{name: "several replicas from the start", replicas: 2},
		{name: "its node is too old", isTooOld: true},
		{name: "let go", then: letGo},
		{name: "let go for a while", wantNode: "b", then: func(b blog, web *swarm.ServiceSpec) {
			letGo(b, web)
			b.run("web", "b")
			b.recordEtcFolder()
			delete(web.Labels, store.LabelVolumeHome)
			b.put(web)
		}},
		{name: "given up", then: func(b blog, _ *swarm.ServiceSpec) {
			b.play("down a")
			b.change(func(k *volumes.Catalog) error { return k.Forget(k.On(etcFolder.Source, "a"), true) })
		}},
		{name: "its volume is on another node", wantNode: "b", then: func(b blog, web *swarm.ServiceSpec) {
			b.play("has b x 1; down a")
			b.put(blogService("web", etcFolder, volumeNamed("data")))
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := blog{emptyCluster(t)}
			web := blogService("web", etcFolder)
			b.scale(web, max(test.replicas, 1))
			b.run("web", "a")
			if test.isTooOld {
				b.holdAsTooOld("a")
			}
			b.recordEtcFolder()
			if test.then != nil {
				test.then(b, web)
			}

			b.read(func(tx store.ReadTx, k *volumes.Catalog) {
				at := k.Place(&store.Task{ServiceID: "web", Slot: max(test.slot, 1), Revision: tx.Service("web").Revision})
				if at.Node != test.wantNode || at.Wait != "" {
					t.Errorf("it goes to %+v, want node %q", at, test.wantNode)
				}
				if name := k.SoleWriter(web); name != "" {
					t.Errorf("it is updated stop-first because of %s", name)
				}
				if ways := k.WaysOut(etcFolder.Source, downNode); !strings.Contains(ways, "skein.volume.home=off") {
					t.Errorf("the ways out are %q", ways)
				}
			})
		})
	}
}
