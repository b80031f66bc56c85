package csi

import (
	"time"

	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/manager/volumes/disks"
)

// Forecast stands for the drivers in the copy of a cluster on which a deploy is planned. It creates each declared volume at once, in the
// zone that its driver would be asked for first.
type Forecast struct{}

// Name implements loop.Controller.
func (Forecast) Name() string { return "cluster volumes" }

// Kinds implements loop.Controller.
func (Forecast) Kinds() []store.Kind { return []store.Kind{store.KindService} }

// Step implements loop.Controller.
func (Forecast) Step(tx store.ReadTx, _ loop.Keys, _ time.Time) (changes loop.Changes, _ time.Time) {
	for _, svc := range tx.Services() {
		if len(volume.ClusterMounts(svc.Spec.TaskTemplate.ContainerSpec)) == 0 {
			continue
		}
		declared, _ := volume.Declared(svc.Spec.Labels) // checked when they were set
		for _, r := range declared {
			if tx.Document(disks.Disks.ID(r.Name)) != nil {
				continue
			}
			d := newDisk(tx, r)
			zones, _ := d.ZonesForCreation(tx, mayRun(tx))
			d.Info = &docker.Info{AccessibleTopology: zones.Requisite}
			if len(zones.Preferred) > 0 {
				d.Info.AccessibleTopology = zones.Preferred[:1]
			}
			changes = append(changes, loop.Change{Txn: &api.Txn{Changes: []*api.Change{disks.Disks.Put(r.Name, d)}}})
		}
	}
	return changes, time.Time{}
}

// isForecast reports whether Forecast has made up a volume. A driver gives each real one an id.
func isForecast(d *disks.Disk) bool { return d.Info != nil && d.Info.VolumeID == "" }
