package csi

import (
	"context"
	"slices"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	docker "github.com/moby/moby/api/types/volume"
	"google.golang.org/grpc/codes"

	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes/disks"
	"skein/runtime/errkind"
)

// nextOf returns what is to be done for an attachment, if anything.
func nextOf(tx store.ReadTx, d *disks.Disk, a *disks.Attachment) (kind string, run func(*step, context.Context) error) {
	n := tx.Node(a.Node)
	up, inUse := feature.IsReady(n), a.State == docker.StatePending || a.State == docker.StatePublished
	switch {
	case d.Info == nil:
	case inUse && d.ClusterVolumeSpec.Availability == docker.AvailabilityDrain && running(tx, a) != nil:
		return "drain", (*step).drain
	case inUse && (n == nil || !d.Holds(tx, a)):
		return "release", (*step).release
	case a.State == docker.StatePending && up:
		return "attach", (*step).attach
	case a.State == docker.StatePublished && up && leaseChanges(tx, d, a) != nil:
		return "lease", (*step).updateLease
	case a.State == docker.StatePublished && up && a.Grown < d.Grown:
		return "grow", (*step).growOnNode
	case inUse:
	case a.State == disks.StateFenced && n == nil:
		return "forget", (*step).forget
	case a.State != docker.StatePendingUnpublish && up:
		return "unmount", (*step).unmount
	case a.State == docker.StatePendingUnpublish:
		return "detach", (*step).detach
	case a.State == docker.StatePendingNodeUnpublish && (n == nil || n.Status.GetState() == "down"):
		return "fence", (*step).fence
	}
	return "", nil
}

func running(tx store.ReadTx, a *disks.Attachment) (ids []string) {
	for _, t := range a.Live(tx) {
		if t.Desired <= api.TaskRunning {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

// advance changes the attachment, if it is in the state that the step was planned for.
func (s *step) advance(ctx context.Context, f func(store.WriteTx, *disks.Disk, *disks.Attachment) error) error {
	return s.update(ctx, s.disk.Name, func(tx store.WriteTx, d *disks.Disk) error {
		a := d.On(s.at.Node)
		if a == nil || a.State != s.at.State {
			return errkind.Unavailable("the volume's state on its node has changed meanwhile")
		}
		return f(tx, d, a)
	})
}

func (s *step) drain(ctx context.Context) error {
	return s.advance(ctx, func(tx store.WriteTx, _ *disks.Disk, a *disks.Attachment) error {
		tx.Add(disks.Stop(running(tx, a)...)...)
		return nil
	})
}

// release is the decision that a node loses the volume. From here on no task there is let have it.
func (s *step) release(ctx context.Context) error {
	return s.advance(ctx, func(tx store.WriteTx, d *disks.Disk, a *disks.Attachment) error {
		if tx.Node(a.Node) == nil || !d.Holds(tx, a) {
			a.State = docker.StatePendingNodeUnpublish
		}
		return nil
	})
}

// vacate unmounts whatever the node has of the volume, and returns its directories.
func (s *step) vacate(ctx context.Context) (paths *volumepb.Paths, _ error) {
	node, can, err := s.nodeClient()
	if err != nil {
		return nil, err
	}
	err = s.Nodes.Call(ctx, s.at.Node, func(ctx context.Context, c volumepb.NodeDriversClient) (err error) {
		paths, err = c.Vacate(ctx, wire(s.disk))
		return err
	})
	id := s.disk.Info.VolumeID
	if err == nil && paths.Mounted {
		if _, err = node.NodeUnpublishVolume(ctx, &spec.NodeUnpublishVolumeRequest{VolumeId: id, TargetPath: paths.Target}); can.Stages && (err == nil || refusedWith(err, codes.NotFound)) {
			_, err = node.NodeUnstageVolume(ctx, &spec.NodeUnstageVolumeRequest{VolumeId: id, StagingTargetPath: paths.Staging})
		}
	}
	if refusedWith(err, codes.NotFound) {
		err = nil
	}
	return paths, err
}

func (s *step) attach(ctx context.Context) error {
	controller, can, err := s.controllerClient()
	if err != nil {
		return err
	}
	node, onNode, err := s.nodeClient()
	if err != nil {
		return err
	}
	paths, err := s.vacate(ctx)
	if err == nil {
		err = s.advance(ctx, func(_ store.WriteTx, _ *disks.Disk, a *disks.Attachment) error {
			a.PluginNode = onNode.ID
			a.NeedsDetach = can.Attaches
			return nil
		})
	}
	info, published := s.disk.Info, &spec.ControllerPublishVolumeResponse{}
	if err == nil && can.Attaches {
		published, err = controller.ControllerPublishVolume(ctx, &spec.ControllerPublishVolumeRequest{VolumeId: info.VolumeID, NodeId: onNode.ID,
			VolumeCapability: s.capability(), Secrets: s.secrets, VolumeContext: info.VolumeContext})
	}
	if err != nil {
		return err
	}
	r := &spec.NodePublishVolumeRequest{VolumeId: info.VolumeID, PublishContext: published.PublishContext, TargetPath: paths.Target, VolumeCapability: s.capability(),
		Readonly: s.disk.Access().Sharing == docker.SharingReadOnly, Secrets: s.secrets, VolumeContext: info.VolumeContext}
	if onNode.Stages {
		r.StagingTargetPath = paths.Staging
		_, err = node.NodeStageVolume(ctx, &spec.NodeStageVolumeRequest{VolumeId: r.VolumeId, PublishContext: r.PublishContext, StagingTargetPath: r.StagingTargetPath,
			VolumeCapability: r.VolumeCapability, Secrets: r.Secrets, VolumeContext: r.VolumeContext})
	}
	if err == nil {
		_, err = node.NodePublishVolume(ctx, r)
	}
	if err != nil {
		return err
	}
	return s.advance(ctx, func(tx store.WriteTx, d *disks.Disk, a *disks.Attachment) error {
		a.State, a.Context, a.Staging, a.Target = docker.StatePublished, r.PublishContext, r.StagingTargetPath, r.TargetPath
		a.NeverPublished = false
		tx.Add(leaseChanges(tx, d, a)...)
		return nil
	})
}

func (s *step) growOnNode(ctx context.Context) error {
	node, can, err := s.nodeClient()
	if err == nil && can.Grows {
		_, err = node.NodeExpandVolume(ctx, &spec.NodeExpandVolumeRequest{VolumeId: s.disk.Info.VolumeID, VolumePath: s.at.Target, StagingTargetPath: s.at.Staging,
			CapacityRange: &spec.CapacityRange{RequiredBytes: s.disk.Grown}, VolumeCapability: s.capability(), Secrets: s.secrets})
	}
	if err != nil {
		return err
	}
	return s.advance(ctx, func(_ store.WriteTx, _ *disks.Disk, a *disks.Attachment) error {
		a.Grown = s.disk.Grown
		return nil
	})
}

func (s *step) unmount(ctx context.Context) error {
	_, err := s.vacate(ctx)
	if err == nil {
		err = s.Nodes.Call(ctx, s.at.Node, func(ctx context.Context, c volumepb.NodeDriversClient) error {
			_, err := c.Clear(ctx, wire(s.disk))
			return err
		})
	}
	switch {
	case err != nil:
		return err
	case s.at.State == disks.StateFenced:
		return s.forget(ctx)
	}
	return s.advance(ctx, func(_ store.WriteTx, _ *disks.Disk, a *disks.Attachment) error {
		a.State = docker.StatePendingUnpublish
		return nil
	})
}

// unpublish has the driver detach the volume from the node, if it was asked to attach it.
func (s *step) unpublish(ctx context.Context, reason spec.ControllerUnpublishVolumeRequest_Reason) error {
	if !s.at.NeedsDetach {
		return nil
	}
	controller, _, err := s.controllerClient()
	if err != nil {
		return err
	}
	_, err = controller.ControllerUnpublishVolume(ctx, &spec.ControllerUnpublishVolumeRequest{
		VolumeId: s.disk.Info.VolumeID,
		NodeId:   s.at.PluginNode,
		Secrets:  s.secrets,
		Reason:   reason,
	})
	return err
}

// detach follows the node's unmount, so a volume or a node that the driver no longer knows is no obstacle.
func (s *step) detach(ctx context.Context) error {
	err := s.unpublish(ctx, spec.ControllerUnpublishVolumeRequest_NODE_CLEANUP_SUCCEEDED)
	if err != nil && !refusedWith(err, codes.NotFound) {
		return err
	}
	return s.forget(ctx)
}

func (s *step) forget(ctx context.Context) error {
	return s.advance(ctx, func(tx store.WriteTx, d *disks.Disk, gone *disks.Attachment) error {
		d.Attachments = slices.DeleteFunc(d.Attachments, func(a *disks.Attachment) bool { return a == gone })
		tx.Add(withoutLease(tx, d, gone)...)
		return nil
	})
}
