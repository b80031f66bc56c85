package volumes_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/oneoff"
	"skein/manager/api/project"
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

			c.store.View(func(tx store.ReadTx) { volumes.Open(tx, nil).MountDataOfModel(job) })
			if got := container.Mounts; len(got) != test.wantMounts || got[len(got)-1].Source != "dumps" {
				t.Errorf("it mounts %+v, want %d mounts with the dumps among them", got, test.wantMounts)
			}
		})
	}
}

func commandLike(model *swarm.ServiceSpec) *swarm.ServiceSpec {
	job := blogService(model.Name+"-run", model.TaskTemplate.ContainerSpec.Mounts...)
	delete(job.Labels, project.LabelReader)
	job.Labels[oneoff.Label] = model.Name
	job.Mode = swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}}
	return job
}

func TestWhichAnonymousVolumesAOneOffCommandGets(t *testing.T) {
	for _, test := range []struct {
		name, image, target, stack string
		replicas                   uint64
		isInFile, unwritten        bool
		want                       bool
	}{
		{name: "of the image", want: true},
		{name: "of the file", isInFile: true, want: true},
		{name: "unwritten", unwritten: true},
		{name: "a cache", target: "/app/node_modules"},
		{name: "a Redis", image: "redis:7", target: "/data"},
		{name: "a database", image: "postgres:17", target: "/var/lib/postgresql/data"},
		{name: "a broker", image: "rabbitmq:4", target: "/var/lib/rabbitmq"},
		{name: "two replicas", replicas: 2},
		{name: "of another stack", stack: "shop"},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBlog(t)
			target := cmp.Or(test.target, "/uploads")
			model := blogService("db")
			model.Mode.Replicated.Replicas = new(cmp.Or(test.replicas, 1))
			model.TaskTemplate.ContainerSpec.Image = cmp.Or(test.image, "acme/app")
			if test.isInFile {
				model.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeVolume, Target: target}}
			}
			b.put(model)

			files := anonymousAt(target)
			files.Unwritten = test.unwritten
			b.run("db", "b", files)

			job := commandLike(model)
			job.Labels[api.StackLabel] = cmp.Or(test.stack, "blog")
			b.read(func(_ store.ReadTx, k *volumes.Catalog) { k.MountDataOfModel(job) })

			got := job.TaskTemplate.ContainerSpec.Mounts
			hasIt := len(got) == 1 && got[0].Source == files.Name && got[0].Target == target
			if test.want && !hasIt || !test.want && len(got) > 0 {
				t.Errorf("it mounts %+v, want the replica's volume: %v", got, test.want)
			}
		})
	}
}

func TestAOneOffCommandOnlyBorrowsAnAnonymousVolume(t *testing.T) {
	b := newBlog(t)
	model, files := blogService("db"), anonymousAt("/uploads")
	b.put(model)
	b.run("db", "b", files)

	var before volumes.Copy
	job := commandLike(model)
	b.read(func(_ store.ReadTx, k *volumes.Catalog) {
		k.MountDataOfModel(job)
		before = *k.On(files.Name, "b")
	})
	b.put(job)

	b.play("drain b") // A task that only prefers the volume would go to a.
	b.wantNext(job.Name, "b")
	b.run(job.Name, "b", files)

	b.read(func(_ store.ReadTx, k *volumes.Catalog) {
		if after := k.On(files.Name, "b"); len(after.Users) != 1 || after.LastUse != before.LastUse {
			t.Errorf("the record is %+v, and was %+v", after, before)
		}
	})
}
