package volumes_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/oneoff"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestOneOffCommandGoesToItsServicesData(t *testing.T) {
	for _, test := range []struct {
		name, script string
		wantNode     string
		wantRefusal  string
	}{
		{name: "beside the service", script: "later", wantNode: "b"},
		{name: "another node is down", script: "down a", wantNode: "b"},
		{name: "its node is down", script: "down b", wantRefusal: "volume data is on node b, which is down"},
		{name: "another node is drained", script: "drain a", wantNode: "b"},
		{name: "its node is drained", script: "drain b", wantRefusal: "volume data is on node b, which is drained"},
		{name: "its node is removed", script: "node-rm b", wantRefusal: "volume data was on node b, which was removed"},
	} {
		t.Run(test.name, func(t *testing.T) {
			// Another service has other data of that name on a.
			b := newBlog(t)
			web, other := blogService("web", volumeNamed("data")), blogService("other", volumeNamed("data"))
			other.Labels[store.LabelVolumeHome] = "off"
			b.put(web)
			b.put(other)
			b.run("web", "b", found("x", "1")...)
			b.run("other", "a", found("y", "1")...)
			b.play(test.script)

			job := blogService("web-run", volumeNamed("data"))
			job.Labels[oneoff.Label] = "web"
			job.Mode = swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}}
			b.put(job)

			b.read(func(tx store.ReadTx, k *volumes.Catalog) {
				err := k.CheckOneOff(job)
				if (err != nil) != (test.wantRefusal != "") || !strings.Contains(fmt.Sprint(err), test.wantRefusal) {
					t.Errorf("got %v, want the refusal %q", err, test.wantRefusal)
				}
				at := k.Place(&store.Task{ServiceID: job.Name, Slot: 1, Revision: tx.Service(job.Name).Revision})
				if err == nil && at.Node != test.wantNode {
					t.Errorf("it goes to %+v, want node %s", at, test.wantNode)
				}
			})
		})
	}
}

func TestOneOffCommandGetsNoDatabase(t *testing.T) {
	for _, test := range []struct {
		name, image string
		isOneOff    bool
		wantMounts  int
	}{
		{name: "known by its name", image: "postgres:17", isOneOff: true, wantMounts: 1},
		{name: "known by its entrypoint", image: "acme/db", isOneOff: true, wantMounts: 1},
		{name: "no database", image: "acme/backup", isOneOff: true, wantMounts: 2},
		{name: "an ordinary job", image: "acme/db", wantMounts: 2},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := emptyCluster(t)
			c.putSpec(postgres("shop_db", ofImage(test.image)))
			c.claimServer(c.placeServer("shop_db", 1, "a"))

			job := postgres("shop_db-run", ofImage(test.image), asJob, running("sh"))
			container := job.TaskTemplate.ContainerSpec
			container.Mounts = append(container.Mounts, volumeNamed("dumps"))
			if test.isOneOff {
				job.Labels[oneoff.Label] = "shop_db"
			}

			c.store.View(func(tx store.ReadTx) { volumes.Open(tx, nil).WithholdDatabase(job) })
			if got := container.Mounts; len(got) != test.wantMounts || got[len(got)-1].Source != "dumps" {
				t.Errorf("it mounts %+v, want %d mounts with the dumps among them", got, test.wantMounts)
			}
		})
	}
}
