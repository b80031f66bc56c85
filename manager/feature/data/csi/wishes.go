package csi

import (
	"context"
	"slices"
	"time"

	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes/disks"
)

// planRequests carries out what services ask for: the volumes that they declare, and one of a group for each slot.
func (s *Server) planRequests(tx store.ReadTx) []feature.Job {
	if firstOpenRequest(tx) == nil {
		return nil
	}
	return []feature.Job{{Kind: "volumes of services", Names: []string{"/"}, Run: func(ctx context.Context) error {
		return s.commit(ctx, func(tx store.WriteTx) error {
			tx.Add(firstOpenRequest(tx)...)
			return nil
		})
	}}}
}

// firstOpenRequest returns the changes for the first volume that a service asks for and does not have. It takes one at a time, because
// which volume of a group is free depends on the changes before.
func firstOpenRequest(tx store.ReadTx) []*api.Change {
	for _, svc := range tx.Services() {
		if len(volume.ClusterMounts(svc.Spec.TaskTemplate.ContainerSpec)) == 0 {
			continue
		}
		declared, _ := volume.Declared(svc.Spec.Labels) // checked when they were set
		for _, r := range declared {
			if changes := declare(tx, r); changes != nil {
				return changes
			}
		}
		tasks := slices.DeleteFunc(tx.TasksByService(svc.Id), func(t *store.Task) bool { return t.Desired > api.TaskRunning || t.State >= api.TaskRunning })
		slices.SortFunc(tasks, func(a, b *store.Task) int { return int(a.Slot) - int(b.Slot) })
		for _, t := range tasks {
			if changes := reserve(tx, t); changes != nil {
				return changes
			}
		}
	}
	return nil
}

// declare creates a volume, or lets it grow. A volume keeps all else that it was made with.
func declare(tx store.ReadTx, r docker.CreateRequest) []*api.Change {
	doc := disks.Disks.Get(tx, r.Name)
	switch want := r.ClusterVolumeSpec.CapacityRange; {
	case doc.Version == 0:
		doc.Value = newDisk(tx, r)
	case want.RequiredBytes > doc.Value.ClusterVolumeSpec.CapacityRange.RequiredBytes && doc.Value.Driver == r.Driver:
		doc.Value.ClusterVolumeSpec.CapacityRange = want
	default:
		return nil
	}
	return []*api.Change{disks.Disks.Expect(r.Name, doc.Version), disks.Disks.Put(r.Name, doc.Value)}
}

// newDisk has no generation. So in a restored cluster it is held and searched for: the driver may have made it for the original.
func newDisk(tx store.ReadTx, r docker.CreateRequest) disks.Disk {
	return disks.Disk{ID: api.TaskID(tx.Cluster().GetId(), 0, r.Name, 0), CreateRequest: r, Created: time.Now().UTC()}
}

// reserve gives the slot of a task a volume of the first group from which it needs one. It returns nil if none is needed or free.
func reserve(tx store.ReadTx, t *store.Task) []*api.Change {
	for _, w := range disks.Wants(tx, t) {
		if w.Name != "" {
			continue
		}
		all := disks.Disks.List(tx, "")
		if slices.ContainsFunc(all, func(doc store.Document[disks.Disk]) bool { return doc.Value.Serves(w) }) {
			continue
		}
		if name := disks.Choose(tx, all, w); name != "" {
			doc := disks.Disks.Get(tx, name)
			doc.Value.Slots = slices.DeleteFunc(doc.Value.Slots, func(s disks.Slot) bool { return tx.ServiceByName(s.Service) == nil })
			doc.Value.Slots = append(doc.Value.Slots, w.Slot)
			return []*api.Change{disks.Disks.Expect(name, doc.Version), disks.Disks.Put(name, doc.Value)}
		}
	}
	return nil
}
