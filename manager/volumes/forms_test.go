package volumes_test

import (
	"slices"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature/data/backups"
	"skein/manager/store"
	"skein/manager/volumes"
)

// outcome is a cell of the table in docs/reference/volumes.md.
type outcome string

const (
	stays    outcome = "goes to the node of the data"
	anywhere outcome = "goes to any node"
	allowed  outcome = "goes to any node, if that is allowed"
	saved    outcome = "is backed up"
	unsaved  outcome = "is not backed up"
)

// fate is a row of that table.
type fate struct{ deploy, scaleUp, secondStack, stopAndStart, deadNode, backup outcome }

type form struct {
	name  string
	mount mount.Mount
	kind  volume.StorageKind
	// reported is the name under which the node claims the data, if it does.
	reported string
	want     fate
}

func volumeNamed(name string) mount.Mount {
	return mount.Mount{Type: mount.TypeVolume, Source: name, Target: "/data"}
}

func volumeOfStack(name string) mount.Mount {
	m := volumeNamed(name)
	m.VolumeOptions = &mount.VolumeOptions{Labels: map[string]string{api.StackLabel: "blog"}}
	return m
}

func volumeOn(fileSystem, flags, device string) mount.Mount {
	m := volumeOfStack("blog_data")
	m.VolumeOptions.DriverConfig = &mount.Driver{Options: map[string]string{"type": fileSystem, "o": flags, "device": device}}
	return m
}

func TestWhatHappensToEachFormOfMount(t *testing.T) {
	shared := fate{stays, stays, stays, stays, stays, saved}
	ofOneNode := fate{stays, stays, stays, stays, stays, unsaved}
	free := fate{anywhere, anywhere, anywhere, anywhere, anywhere, unsaved}

	ofCSI := volumeOn("none", "bind", "/srv/data")
	ofCSI.VolumeOptions.Labels[volume.LabelCluster] = "disk"
	ofPlugin := volumeOn("none", "bind", "/srv/data")
	ofPlugin.VolumeOptions.DriverConfig.Name = "rclone"

	for _, f := range []form{
		{"named", volumeOfStack("blog_data"), volume.StorageNamed, "blog_data", fate{stays, stays, anywhere, stays, stays, saved}},
		{"fixed name", volumeOfStack("pgdata"), volume.StorageNamed, "pgdata", shared},
		{"external", volumeNamed("pgdata"), volume.StorageNamed, "pgdata", shared},
		{"anonymous", volumeNamed(""), volume.StorageAnonymous, anonymousAt("/data").Name, fate{stays, allowed, anywhere, stays, stays, saved}},
		{"project folder", confFolder, volume.StorageHostPath, confFolder.Source, shared},
		{"outside path", mount.Mount{Type: mount.TypeBind, Source: "/srv/data", Target: "/data"}, volume.StorageHostPath, "/srv/data", ofOneNode},
		{"o=bind", volumeOn("none", "bind", "/srv/data"), volume.StorageBoundFolder, "/srv/data", ofOneNode},
		{"o=rbind among other flags", volumeOn("none", "rw,rbind", "/srv/data/"), volume.StorageBoundFolder, "/srv/data", ofOneNode},
		{"o=bind, read-only", volumeOn("none", "bind,ro", "/srv/data"), volume.StorageBoundFolder, "", free},
		{"o=bind on a network file system", volumeOn("none", "bind", "/mnt/nas"), volume.StorageBoundFolder, "", free},
		{"block device", volumeOn("ext4", "", "/dev/sdb1"), volume.StorageDevice, "", free},
		{"NFS", volumeOn("nfs", "addr=nas", ":/export"), volume.StorageNetwork, "", free},
		{"tmpfs volume", volumeOn("tmpfs", "", "tmpfs"), volume.StorageTmpfs, "", free},
		{"tmpfs mount", mount.Mount{Type: mount.TypeTmpfs, Target: "/data"}, volume.StorageTmpfs, "", free},
		{"plugin", ofPlugin, volume.StoragePlugin, "", free},
		{"o=bind of a CSI volume", ofCSI, volume.StorageCluster, "", free},
	} {
		t.Run(f.name, func(t *testing.T) {
			if kind := volume.StorageOf(f.mount).Kind; kind != f.kind {
				t.Errorf("its kind is %d, want %d", kind, f.kind)
			}
			if got := f.play(newBlog(t)); got != f.want {
				t.Errorf("got  %+v\nwant %+v", got, f.want)
			}
		})
	}
}

// service returns the spec as a deploy writes it.
func (f form) service(replicas uint64) *swarm.ServiceSpec {
	s := blogService("db", f.mount)
	s.Mode.Replicated.Replicas = &replicas
	if f.kind == volume.StorageNamed {
		s.Labels[store.LabelVolumeGroup] = f.mount.Source
	}
	return s
}

func (f form) found() []*volumepb.Found {
	if f.reported == "" {
		return nil
	}
	kind := volume.Bind
	switch f.kind {
	case volume.StorageNamed:
		kind = volume.Named
	case volume.StorageAnonymous:
		kind = volume.Unnamed
	}
	return []*volumepb.Found{{Name: f.reported, Kind: string(kind), Id: "x", Generation: 1}}
}

// play has a task write on node a, and then goes through the events.
func (f form) play(b blog) (got fate) {
	b.beginDeploy()
	b.commit(volumes.RecordFolder("blog", confFolder.Source), backups.StackDefaults.Put("blog", backup.Settings{"to": "nas"}))
	b.put(f.service(1))
	data := f.found()
	task := b.run("db", "a", data...)
	for _, found := range data {
		found.Tasks = []string{task}
	}
	b.lists("a", data...)
	got.backup = b.backupOutcome()

	changed := f.service(1)
	changed.TaskTemplate.ContainerSpec.Env = []string{"V=2"}
	b.put(changed)
	got.deploy = b.placeOutcome("db", 1)

	var split []volumes.Written
	b.read(func(tx store.ReadTx, k *volumes.Catalog) {
		split = k.FootprintOf(tx.Service("db").Spec, "").SplitBy(f.service(2))
	})
	b.put(f.service(2))
	got.scaleUp = b.placeOutcome("db", 2)
	if len(split) > 0 {
		got.scaleUp += ", if that is allowed"
	}

	staging := blogService("staging", f.mount)
	staging.Labels[api.StackLabel] = "staging"
	if f.mount.Source == "blog_data" {
		staging.TaskTemplate.ContainerSpec.Mounts[0].Source = "staging_data"
	}
	b.put(staging)
	got.secondStack = b.placeOutcome("staging", 1)

	b.put(f.service(0))
	b.reach(task, api.TaskShutdown)
	b.put(f.service(1))
	got.stopAndStart = b.placeOutcome("db", 1)

	b.play("down a")
	got.deadNode = b.placeOutcome("db", 1)
	return got
}

func (b blog) placeOutcome(service string, slot uint64) outcome {
	var at volumes.Place
	b.read(func(tx store.ReadTx, k *volumes.Catalog) {
		at = k.Place(&store.Task{ServiceID: service, Slot: slot, Revision: tx.Service(service).Revision})
	})
	switch {
	case at.Node == "a":
		return stays
	case at == volumes.Place{}:
		return anywhere
	}
	return outcome(at.Node + at.Wait)
}

func (b blog) backupOutcome() outcome {
	var planned []volume.Planned
	b.read(func(tx store.ReadTx, k *volumes.Catalog) {
		outlook := k.Outlook()
		outlook.Add(tx.Service("db"), true)
		planned = outlook.Planned()
		backups.Annotate(tx, "blog", planned)
	})

	if slices.ContainsFunc(planned, func(v volume.Planned) bool { return v.NoBackup && v.BackupAdvice == "" }) {
		b.Error("the plan advises the backup setting that the stack has")
	}
	if len(planned) == 0 || planned[0].NoBackup {
		return unsaved
	}
	return saved
}
