package csi

import (
	"context"
	"slices"
	"time"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	docker "github.com/moby/moby/api/types/volume"
	"google.golang.org/grpc/codes"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/feature/data/leases"
	"skein/manager/store"
	"skein/manager/volumes/disks"
	"skein/runtime/errkind"
)

// leaseTime is that of the sole writer of a volume that its driver cannot take from a node.
const leaseTime = 30 * time.Second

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
	case a.State == docker.StatePublished && up && terms(tx, d, a) != (leases.Terms{}) && leases.Set(tx, a.Node, volume.LocalName(d.ID), terms(tx, d, a)) != nil:
		return "lease", (*step).lease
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

// terms returns the lease that a node needs: none if the driver can take the volume away, if others may write beside it, or if no other
// node could take over.
func terms(tx store.ReadTx, d *disks.Disk, a *disks.Attachment) leases.Terms {
	if a.Fences || !d.Exclusive() || d.Access().Sharing == docker.SharingReadOnly {
		return leases.Terms{}
	}
	others := slices.DeleteFunc(d.Nodes(tx), func(id string) bool { return id == a.Node })
	witness := leases.WitnessOf(tx, a.Node, volume.LocalName(d.ID))
	if len(others) > 0 && !slices.Contains(others, witness) {
		witness = others[0]
	}
	if witness == "" {
		return leases.Terms{}
	}
	return leases.Terms{Duration: leaseTime, Witness: witness}
}

func (s *step) lease(ctx context.Context) error {
	return s.advance(ctx, func(tx store.WriteTx, d *disks.Disk, a *disks.Attachment) error {
		tx.Add(leases.Set(tx, a.Node, volume.LocalName(d.ID), terms(tx, d, a))...)
		return nil
	})
}

func withoutLease(tx store.ReadTx, d *disks.Disk, a *disks.Attachment) []*api.Change {
	return leases.Set(tx, a.Node, volume.LocalName(d.ID), leases.Terms{})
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
			a.PluginNode, a.Fences = onNode.ID, can.Attaches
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
		tx.Add(leases.Set(tx, a.Node, volume.LocalName(d.ID), terms(tx, d, a))...)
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

func (s *step) unpublish(ctx context.Context) error {
	if !s.at.Fences {
		return nil
	}
	controller, _, err := s.controllerClient()
	if err == nil {
		_, err = controller.ControllerUnpublishVolume(ctx, &spec.ControllerUnpublishVolumeRequest{VolumeId: s.disk.Info.VolumeID, NodeId: s.at.PluginNode, Secrets: s.secrets})
	}
	return err
}

func (s *step) detach(ctx context.Context) error {
	if err := s.unpublish(ctx); err != nil && !refusedWith(err, codes.NotFound) { // its node has unmounted it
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

// fence takes a volume from a node that does not answer: by a detach that the driver has confirmed, by the end of a lease, or on the word of a
// person who has removed the node.
func (s *step) fence(ctx context.Context) (err error) {
	local := volume.LocalName(s.disk.ID)
	var n *store.Node
	var leased bool
	s.env.Store.View(func(tx store.ReadTx) { n, leased = tx.Node(s.at.Node), leases.InForce(tx, s.at.Node, local) > 0 })
	var ended []*api.Change
	switch {
	case s.at.PluginNode == "": // it was never asked for
	case s.at.Fences:
		if err = s.unpublish(ctx); n == nil && refusedWith(err, codes.NotFound) {
			err = nil
		}
	case leased:
		if ended, err = s.leases.End(ctx, s.at.Node, []string{local}); n == nil && ctx.Err() == nil {
			err = nil
		}
	case n != nil && s.disk.Exclusive() && s.disk.Access().Sharing != docker.SharingReadOnly:
		err = errkind.Precondition(`node %s is down and may still be writing, and the driver cannot detach the volume: bring the node back, or switch it off and run "skein node rm --force %[1]s"`, n.Hostname)
	}
	if err != nil {
		return err
	}
	s.env.Log.Warn("cluster volume taken from a node that is down", "volume", s.disk.Name, "node", s.at.Node)
	return s.advance(ctx, func(tx store.WriteTx, _ *disks.Disk, a *disks.Attachment) error {
		a.State, a.Tasks = disks.StateFenced, nil
		tx.Add(ended...)
		return nil
	})
}
