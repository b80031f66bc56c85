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

// nextStep returns what is to be done for an attachment. run is nil if nothing is.
func nextStep(tx store.ReadTx, d *disks.Disk, a *disks.Attachment) (kind string, run func(*step, context.Context) error) {
	switch {
	case d.Info == nil:
		return "", nil // The driver has not created the volume yet.
	case a.InUse():
		return nextStepInUse(tx, d, a)
	}
	return nextStepOfRelease(tx, a)
}

// nextStepInUse is nextStep for a node that has the volume, or is about to get it.
func nextStepInUse(tx store.ReadTx, d *disks.Disk, a *disks.Attachment) (kind string, run func(*step, context.Context) error) {
	node := tx.Node(a.Node)
	switch {
	case d.ClusterVolumeSpec.Availability == docker.AvailabilityDrain && tasksToRun(tx, a) != nil:
		return "drain", (*step).drain
	case node == nil || !d.Holds(tx, a):
		return "release", (*step).release
	case !feature.IsReady(node):
		// A silent node keeps the volume until the orchestrator has given up its tasks.
		return "", nil
	case a.State == docker.StatePending:
		return "attach", (*step).attach
	case leaseChanges(tx, d, a) != nil:
		return "lease", (*step).updateLease
	case a.Grown < d.Grown:
		return "grow", (*step).growOnNode
	}
	return "", nil
}

// nextStepOfRelease is nextStep for a node that is losing the volume.
func nextStepOfRelease(tx store.ReadTx, a *disks.Attachment) (kind string, run func(*step, context.Context) error) {
	node := tx.Node(a.Node)
	isRemoved := node == nil
	isDown := node.GetStatus().GetState() == "down"
	switch {
	case a.State == docker.StatePendingUnpublish:
		// The node has unmounted the volume, so the detach is safe whatever has become of the node.
		return "detach", (*step).detach
	case feature.IsReady(node):
		return "unmount", (*step).unmount
	case a.State == disks.StateFenced && isRemoved:
		return "forget", (*step).forget
	case a.State == docker.StatePendingNodeUnpublish && (isRemoved || isDown):
		return "fence", (*step).fence
	}
	return "", nil
}

// tasksToRun returns the tasks of an attachment that have neither ended nor been told to.
func tasksToRun(tx store.ReadTx, a *disks.Attachment) (ids []string) {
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
		tx.Add(disks.Stop(tasksToRun(tx, a)...)...)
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

// vacate unmounts whatever the node has of the volume, and returns its directories. What the driver does not know counts as unmounted.
func (s *step) vacate(ctx context.Context) (paths *volumepb.Paths, _ error) {
	node, can, err := s.nodeClient()
	if err != nil {
		return nil, err
	}
	err = s.Nodes.Call(ctx, s.at.Node, func(ctx context.Context, c volumepb.NodeDriversClient) (err error) {
		paths, err = c.Vacate(ctx, wire(s.disk))
		return err
	})
	if err != nil || !paths.Mounted {
		return paths, ignoreNotFound(err)
	}
	id := s.disk.Info.VolumeID
	_, err = node.NodeUnpublishVolume(ctx, &spec.NodeUnpublishVolumeRequest{VolumeId: id, TargetPath: paths.Target})
	if ignoreNotFound(err) == nil && can.Stages {
		_, err = node.NodeUnstageVolume(ctx, &spec.NodeUnstageVolumeRequest{VolumeId: id, StagingTargetPath: paths.Staging})
	}
	return paths, ignoreNotFound(err)
}

func ignoreNotFound(err error) error {
	if refusedWith(err, codes.NotFound) {
		return nil
	}
	return err
}

// attach has the driver attach the volume to the node and mount it there. Each call may be repeated.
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
	if err != nil {
		return err
	}
	// This is recorded before the call. If the answer is lost, the volume may be attached all the same, and must be detached later.
	err = s.advance(ctx, func(_ store.WriteTx, _ *disks.Disk, a *disks.Attachment) error {
		a.PluginNode = onNode.ID
		a.NeedsDetach = can.Attaches
		return nil
	})
	if err != nil {
		return err
	}
	info := s.disk.Info
	published := &spec.ControllerPublishVolumeResponse{}
	if can.Attaches {
		published, err = controller.ControllerPublishVolume(ctx, &spec.ControllerPublishVolumeRequest{VolumeId: info.VolumeID, NodeId: onNode.ID,
			VolumeCapability: s.capability(), Secrets: s.secrets, VolumeContext: info.VolumeContext})
		if err != nil {
			return err
		}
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
		a.State = docker.StatePublished
		a.Context = r.PublishContext
		a.Staging = r.StagingTargetPath
		a.Target = r.TargetPath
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
	if ignoreNotFound(err) != nil {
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
