package csi

import (
	"context"
	"slices"
	"time"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/feature/data/leases"
	"skein/manager/store"
	"skein/manager/volumes/disks"
	"skein/runtime/errkind"
)

// leaseTime is for how long the sole writer of a volume may go on after it has last reached the leader or its witness.
const leaseTime = 30 * time.Second

// leaseTerms returns the lease that the node of an attachment must have. The zero value is none.
func leaseTerms(tx store.ReadTx, d *disks.Disk, a *disks.Attachment) leases.Terms {
	if !d.NeedsLease(tx, a) {
		return leases.Terms{}
	}
	others := slices.DeleteFunc(d.Nodes(tx), func(id string) bool { return id == a.Node })
	witness := leases.WitnessOf(tx, a.Node, volume.LocalName(d.ID))
	if len(others) > 0 && !slices.Contains(others, witness) {
		witness = others[0]
	}
	if witness == "" {
		// No other node could take the volume, so a lease could only stop a healthy task.
		return leases.Terms{}
	}
	return leases.Terms{Duration: leaseTime, Witness: witness}
}

// leaseChanges returns the changes that give, replace or lift the lease of an attachment. There are none if it has the right one.
func leaseChanges(tx store.ReadTx, d *disks.Disk, a *disks.Attachment) []*api.Change {
	return leases.Set(tx, a.Node, volume.LocalName(d.ID), leaseTerms(tx, d, a))
}

func withoutLease(tx store.ReadTx, d *disks.Disk, a *disks.Attachment) []*api.Change {
	return leases.Set(tx, a.Node, volume.LocalName(d.ID), leases.Terms{})
}

func (s *step) updateLease(ctx context.Context) error {
	return s.advance(ctx, func(tx store.WriteTx, d *disks.Disk, a *disks.Attachment) error {
		tx.Add(leaseChanges(tx, d, a)...)
		return nil
	})
}

// fence takes a volume from a node that does not answer: by a detach that cuts the node off, by the end of a lease, or on the word of a
// person who has removed the node.
func (s *step) fence(ctx context.Context) error {
	leaseName := volume.LocalName(s.disk.ID)
	var node *store.Node
	var precondition disks.Precondition
	err := s.env.Store.View(func(tx store.ReadTx) {
		node = tx.Node(s.at.Node)
		leaseConfirmed := leases.InForce(tx, s.at.Node, leaseName) > 0
		precondition = s.disk.BeforeTakeover(tx, s.at, leaseConfirmed)
	})
	if err != nil {
		return err
	}
	removed := node == nil

	var dropLease []*api.Change
	switch precondition {
	case disks.NodeRemoved:
		return errkind.Precondition(`node %s is down and may still be writing: it has confirmed no lease, and the driver %s is not known to cut a node off: `+
			`bring the node back, or switch it off and run "skein node rm --force %s"`, node.Hostname, s.disk.Driver, node.Id)
	case disks.LeaseEnds:
		dropLease, err = s.leases.End(ctx, s.at.Node, []string{leaseName})
		// The witness may be gone too. Removing the node is the way out then.
		if err != nil && (!removed || ctx.Err() != nil) {
			return err
		}
	case disks.Nothing:
	}

	// The driver needs the detach even where it is no fence, or it may refuse to attach the volume elsewhere. A removed machine may still
	// run, so the specification does not allow the reason NODE_OUT_OF_SERVICE.
	err = s.unpublish(ctx, spec.ControllerUnpublishVolumeRequest_NODE_CLEANUP_TIMEOUT)
	writerHasEnded := removed || precondition == disks.LeaseEnds
	if err != nil && !(writerHasEnded && refusedWith(err, codes.NotFound)) {
		return err
	}
	s.env.Log.Warn("cluster volume taken from a node that is down", "volume", s.disk.Name, "node", s.at.Node)
	return s.advance(ctx, func(tx store.WriteTx, _ *disks.Disk, a *disks.Attachment) error {
		a.State = disks.StateFenced
		a.Tasks = nil
		tx.Add(dropLease...)
		return nil
	})
}
