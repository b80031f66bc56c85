package csi

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/orchestrator"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes/disks"
)

// Volumes returns the cluster volumes as lists of all volumes have them, also one that does not exist and that a task waits for.
func Volumes(tx store.ReadTx) (list []volume.Volume) {
	for _, doc := range disks.Disks.List(tx, "") {
		d := &doc.Value
		v := volume.Volume{Name: d.Name, Kind: volume.Cluster, Stack: d.Labels[api.StackLabel], Driver: d.Driver, Problem: problemOf(tx, d)}
		free := volume.Copy{ID: d.ID, State: volume.Detached, Size: -1, Users: d.Users(tx)}
		if d.Info == nil {
			free.State = volume.Pending
		} else if d.Info.CapacityBytes > 0 {
			free.Size = d.Info.CapacityBytes
		}
		for _, a := range d.Attachments {
			cp := free
			cp.Node, cp.NodeID, cp.State = tx.Node(a.Node).GetHostname(), a.Node, volume.Pending
			if a.State == docker.StatePublished {
				cp.State = volume.Attached
			}
			if a.State != disks.StateFenced {
				v.Copies = append(v.Copies, cp)
			}
		}
		if v.Copies == nil {
			v.Copies = []volume.Copy{free}
		}
		list = append(list, v)
	}
	eachWait(tx, func(svc *store.Service, name, why string) {
		i := slices.IndexFunc(list, func(v volume.Volume) bool { return v.Name == name })
		if i < 0 {
			i, list = len(list), append(list, volume.Volume{Name: name, Kind: volume.Cluster, Stack: svc.Spec.Labels[api.StackLabel], Copies: []volume.Copy{}})
		}
		if v := &list[i]; !slices.Contains(v.Waiters, svc.Name) {
			v.Waiting, v.Waiters = cmp.Or(v.Waiting, "service "+svc.Name+" waits: "+why), append(v.Waiters, svc.Name)
		}
	})
	return list
}

// eachWait calls f for the tasks that wait for a cluster volume, unless that is on its way to them and nothing has failed.
func eachWait(tx store.ReadTx, f func(svc *store.Service, name, why string)) {
	for _, svc := range tx.Services() {
		if len(volume.ClusterMounts(svc.Spec.TaskTemplate.ContainerSpec)) == 0 {
			continue
		}
		for _, t := range tx.TasksByService(svc.Id) {
			isDue := t.Desired == api.TaskRunning || orchestrator.AwaitsNode(tx, t)
			if !isDue || t.State >= api.TaskRunning {
				continue
			}
			var wait disks.Wait
			if t.NodeID == "" {
				wait = placement.DiskPlace(tx, t).Wait
			} else {
				wait = disks.Use(tx, t, true, nil, func(d *disks.Disk) string { return whyHeld(tx, d) }).Wait
			}
			if wait.Why != "" && !wait.Passes {
				f(svc, wait.Volume, wait.Why)
			}
		}
	}
}

// Describe adds the cluster volumes to a list of volumes.
func Describe(tx store.ReadTx, list []volume.Volume) []volume.Volume {
	list = append(list, Volumes(tx)...)
	slices.SortStableFunc(list, func(a, b volume.Volume) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Planned returns what a deploy means for the cluster volumes that some services name. Its view has the services as they will be.
func Planned(tx store.ReadTx, services []*store.Service) (list []volume.Planned) {
	for _, svc := range services {
		declared, _ := volume.Declared(svc.Spec.Labels) // checked when they were set
		for _, m := range volume.ClusterMounts(svc.Spec.TaskTemplate.ContainerSpec) {
			if strings.HasPrefix(m.Source, volume.GroupPrefix) || strings.Contains(m.Source, "{{") || slices.ContainsFunc(list, func(p volume.Planned) bool { return p.Name == m.Source }) {
				continue
			}
			p, doc := volume.Planned{Name: m.Source, Kind: volume.Cluster, Effect: volume.Kept}, disks.Disks.Get(tx, m.Source)
			i := slices.IndexFunc(declared, func(r docker.CreateRequest) bool { return r.Name == m.Source })
			switch {
			case i < 0 && isForecast(&doc.Value):
				continue // The service that declares it lists it.
			case doc.Version == 0 && i < 0:
				p.Effect, p.Note = volume.Unavailable, "there is no cluster volume of that name, and its tasks wait for one"
			case i >= 0 && (doc.Version == 0 || isForecast(&doc.Value)):
				p.Effect, p.Note = volume.CreatedEmpty, "by the driver "+declared[i].Driver
			case i >= 0 && differs(declared[i], doc.Value.CreateRequest):
				p.Note = "it exists with other settings than those of the file, and keeps them: only a larger size takes effect"
			}
			list = append(list, p)
		}
	}
	return list
}

func differs(a, b docker.CreateRequest) bool {
	fixed := func(r docker.CreateRequest) string {
		spec := *r.ClusterVolumeSpec
		spec.CapacityRange, spec.Availability = nil, ""
		r.Labels, r.ClusterVolumeSpec = nil, &spec
		text, _ := json.Marshal(r) // it was decoded from JSON
		return string(text)
	}
	return fixed(a) != fixed(b)
}
