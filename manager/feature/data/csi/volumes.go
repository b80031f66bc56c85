package csi

import (
	"cmp"
	"context"
	"maps"
	"slices"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	docker "github.com/moby/moby/api/types/volume"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"skein/manager/api/volume"
	"skein/manager/store"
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

// topology is what the volume's spec asks for, else wherever the driver runs.
func (s *step) topology() *spec.TopologyRequirement {
	convert := func(list []docker.Topology) (out []*spec.Topology) {
		for _, t := range list {
			out = append(out, &spec.Topology{Segments: t.Segments})
		}
		return out
	}
	asked := cmp.Or(s.disk.ClusterVolumeSpec.AccessibilityRequirements, &docker.TopologyRequirement{})
	r := &spec.TopologyRequirement{Requisite: convert(asked.Requisite), Preferred: convert(asked.Preferred)}
	if r.Requisite != nil || r.Preferred != nil {
		return r
	}
	for _, t := range s.topologies {
		if !slices.ContainsFunc(r.Requisite, func(o *spec.Topology) bool { return proto.Equal(o, t) }) {
			r.Requisite = append(r.Requisite, t)
		}
	}
	if r.Requisite == nil {
		return nil
	}
	return r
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
	if can.Topology {
		r.AccessibilityRequirements = s.topology()
	}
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
		if d.Info, err = s.provide(ctx); err != nil && !refusedWith(err, codes.InvalidArgument, codes.OutOfRange, codes.ResourceExhausted) {
			return err
		}
	}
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
		if d.Info.CapacityBytes = max(grown.CapacityBytes, s.size().RequiredBytes); grown.NodeExpansionRequired {
			d.Grown = d.Info.CapacityBytes
		}
		return nil
	})
}

// search is for a restored state, which does not know where a volume has been attached since its backup. It may be on any node of its driver,
// so it is taken from each before a task gets it.
func (s *step) search(ctx context.Context) error {
	return s.update(ctx, s.disk.Name, func(tx store.WriteTx, d *disks.Disk) error {
		d.Generation, d.Deleting = tx.Cluster().GetGeneration(), false // the name may have been given to new data since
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
