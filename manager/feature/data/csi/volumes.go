package csi

import (
	"cmp"
	"context"
	"maps"
	"slices"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	docker "github.com/moby/moby/api/types/volume"
	"google.golang.org/grpc/codes"

	"skein/manager/api/volume"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/manager/volumes/disks"
	"skein/runtime/errkind"
)

func existing(d *disks.Disk) string { return d.DriverOpts[volume.OptionExisting] }

func (s *step) size() *spec.CapacityRange {
	if size := s.disk.ClusterVolumeSpec.CapacityRange; *size != (docker.CapacityRange{}) {
		return &spec.CapacityRange{RequiredBytes: size.RequiredBytes, LimitBytes: size.LimitBytes}
	}
	return nil
}

// mayRun goes by the constraints of a service, and by the node of its local volumes.
func mayRun(tx store.ReadTx) disks.MayRun {
	return func(svc *store.Service, node *store.Node) bool {
		local := volumes.Open(tx, placement.Fits).Place(&store.Task{ServiceID: svc.Id, Revision: svc.Revision, Slot: 1})
		return placement.Fits(svc.Spec, node) && (local.Node == "" || local.Node == node.Id)
	}
}

// zones returns where the driver is to create the volume, nil if that is up to the driver.
func (s *step) zones() (*spec.TopologyRequirement, error) {
	var zones docker.TopologyRequirement
	var ready bool
	err := s.env.Store.View(func(tx store.ReadTx) { zones, ready = s.disk.ZonesForCreation(tx, mayRun(tx)) })
	switch {
	case err != nil:
		return nil, err
	case !ready && !s.disk.Deleting:
		return nil, errkind.Precondition("the driver %s runs on no node on which the volume's services may run, so its zone is not known: "+
			"check their constraints, and those of the driver", s.disk.Driver)
	case len(zones.Requisite) == 0 && len(zones.Preferred) == 0:
		return nil, nil
	}
	convert := func(list []docker.Topology) (out []*spec.Topology) {
		for _, zone := range list {
			out = append(out, &spec.Topology{Segments: zone.Segments})
		}
		return out
	}
	return &spec.TopologyRequirement{Requisite: convert(zones.Requisite), Preferred: convert(zones.Preferred)}, nil
}

// provide returns the storage of a volume, which the driver makes unless it has it.
func (s *step) provide(ctx context.Context) (*docker.Info, error) {
	d := s.disk
	if id := existing(d); id != "" {
		info := &docker.Info{VolumeID: id, VolumeContext: maps.Clone(d.DriverOpts), CapacityBytes: d.ClusterVolumeSpec.CapacityRange.RequiredBytes}
		delete(info.VolumeContext, volume.OptionExisting)
		if asked := d.ClusterVolumeSpec.AccessibilityRequirements; asked != nil {
			info.AccessibleTopology = asked.Requisite
		}
		return info, nil
	}
	client, can, err := s.controllerClient()
	if err == nil && !can.Creates {
		err = errkind.Invalid("the driver %s creates no volumes: name its storage with --opt %s=ID", d.Driver, volume.OptionExisting)
	}
	var zones *spec.TopologyRequirement
	if err == nil && can.Topology {
		zones, err = s.zones()
	}
	if err == nil && !d.Asked {
		err = s.update(ctx, d.Name, func(_ store.WriteTx, d *disks.Disk) error {
			d.Asked = true
			return nil
		})
	}
	if err != nil {
		return nil, err
	}
	r := &spec.CreateVolumeRequest{Name: "skein-" + d.ID, CapacityRange: s.size(), VolumeCapabilities: []*spec.VolumeCapability{s.capability()}, Parameters: d.DriverOpts, Secrets: s.secrets}
	r.AccessibilityRequirements = zones
	made, err := client.CreateVolume(ctx, r)
	if err != nil {
		return nil, err
	}
	v := made.GetVolume()
	if v.GetVolumeId() == "" {
		return nil, errkind.Invalid("the driver has given the volume no id")
	}
	info := &docker.Info{VolumeID: v.VolumeId, VolumeContext: v.VolumeContext, CapacityBytes: cmp.Or(v.CapacityBytes, r.CapacityRange.GetRequiredBytes())}
	for _, t := range v.AccessibleTopology {
		info.AccessibleTopology = append(info.AccessibleTopology, docker.Topology{Segments: t.Segments})
	}
	return info, nil
}

func (s *step) create(ctx context.Context) error {
	info, err := s.provide(ctx)
	if err != nil {
		return err
	}
	return s.update(ctx, s.disk.Name, func(_ store.WriteTx, d *disks.Disk) error {
		d.Info = info
		return nil
	})
}

// delete learns the id of a volume whose creation has no answer by asking for it again.
func (s *step) delete(ctx context.Context) (err error) {
	d := s.disk
	if d.Info == nil && d.Asked {
		d.Info, err = s.provide(ctx)
		// A driver that refuses the request now has not created the volume before either.
		neverCreated := refusedWith(err, codes.InvalidArgument, codes.OutOfRange, codes.ResourceExhausted)
		if err != nil && !neverCreated {
			return err
		}
	}
	// Storage that a person has brought along is only forgotten.
	if d.Info != nil && existing(d) == "" {
		client, _, err := s.controllerClient()
		if err == nil {
			_, err = client.DeleteVolume(ctx, &spec.DeleteVolumeRequest{VolumeId: d.Info.VolumeID, Secrets: s.secrets})
		}
		if err != nil {
			return err
		}
	}
	s.env.Log.Info("cluster volume deleted", "volume", d.Name)
	return s.commit(ctx, func(tx store.WriteTx) error {
		if now := disks.Disks.Get(tx, d.Name); now.Value.Deleting {
			forget(tx, now)
		}
		return nil
	})
}

func forget(tx store.WriteTx, doc store.Document[disks.Disk]) {
	tx.Add(disks.Disks.Expect(doc.Name, doc.Version), disks.Disks.Delete(doc.Name))
	for _, a := range doc.Value.Attachments {
		tx.Add(withoutLease(tx, &doc.Value, a)...)
	}
}

func tooSmall(d *disks.Disk) bool {
	return d.ClusterVolumeSpec.CapacityRange.RequiredBytes > d.Info.CapacityBytes
}

func (s *step) grow(ctx context.Context) error {
	client, can, err := s.controllerClient()
	switch {
	case err != nil:
		return err
	case !can.Grows:
		return errkind.Invalid("the driver %s cannot grow volumes: ask for %d bytes again", s.disk.Driver, s.disk.Info.CapacityBytes)
	case can.GrowsOffline && len(s.disk.Attachments) > 0:
		return errkind.Precondition("the driver %s grows only volumes that are not in use: scale its service to 0 for a moment", s.disk.Driver)
	}
	grown, err := client.ControllerExpandVolume(ctx, &spec.ControllerExpandVolumeRequest{VolumeId: s.disk.Info.VolumeID, CapacityRange: s.size(), Secrets: s.secrets, VolumeCapability: s.capability()})
	if err != nil {
		return err
	}
	return s.update(ctx, s.disk.Name, func(_ store.WriteTx, d *disks.Disk) error {
		d.Info.CapacityBytes = max(grown.CapacityBytes, s.size().RequiredBytes)
		if grown.NodeExpansionRequired {
			d.Grown = d.Info.CapacityBytes
		}
		return nil
	})
}

// search is for a restored state, which does not know where a volume has been attached since its backup. It may be on any node of its driver,
// so it is taken from each before a task gets it.
func (s *step) search(ctx context.Context) error {
	return s.update(ctx, s.disk.Name, func(tx store.WriteTx, d *disks.Disk) error {
		d.Generation = tx.Cluster().GetGeneration()
		// A deletion from before the backup is dropped, because the name may have been given to new data since.
		d.Deleting = false
		d.Asked = d.Asked || existing(d) == ""
		plugins := disks.Plugins.List(tx, d.Driver+"/")
		attaches := slices.ContainsFunc(plugins, func(p store.Document[disks.Plugin]) bool {
			return p.Value.Controller != nil && p.Value.Controller.Attaches
		})
		for _, doc := range plugins {
			p := doc.Value
			if p.OnNode == nil {
				continue
			}
			if d.On(p.Node) == nil {
				d.Attachments = append(d.Attachments, &disks.Attachment{Node: p.Node})
			}
			if a := d.On(p.Node); a.State != docker.StatePublished {
				a.State = docker.StatePendingNodeUnpublish
				a.PluginNode = p.OnNode.ID
				a.NeedsDetach = attaches
				a.NeverPublished = false // It may have been since the backup.
				a.Tasks = nil
			}
		}
		return nil
	})
}
