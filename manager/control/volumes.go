package control

import (
	"context"
	"slices"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// MoveVolumes finds the nodes of a move and checks that nothing is in its way. Asked to apply, it has the services' tasks follow: the caller has
// copied the volumes.
func (s *Server) MoveVolumes(ctx context.Context, r *api.VolumeMoveRequest) (*api.VolumeMovePlan, error) {
	if len(r.Volumes) == 0 {
		return nil, errkind.Invalid("name a volume to move")
	}
	var plan *api.VolumeMovePlan
	var changes []*api.Change
	check := func(tx store.ReadTx) error {
		to, err := tx.FindNode(r.To)
		if err != nil {
			return err
		}
		catalog := volumes.Open(tx, nil)
		from, err := catalog.Source(r)
		if err != nil {
			return err
		}
		if from.Id == to.Id {
			return errkind.Invalid("volume %s is on node %s already", r.Volumes[0], to.Hostname)
		}
		plan = &api.VolumeMovePlan{FromNode: from.Id, FromHostname: from.Hostname, FromAddr: from.RpcAddr, ToNode: to.Id, ToHostname: to.Hostname, ToAddr: to.RpcAddr}
		move := &api.VolumeMove{Volumes: r.Volumes, FromNode: from.Id, ToNode: to.Id}
		if !r.Apply { // A caller that has not copied them is refused when it applies the move.
			inner := catalog.InnerLeftBehind(move)
			move.Volumes = slices.Concat(r.Volumes, inner)
			// Callers of every version take along what this field names.
			plan.Anonymous = slices.Concat(inner, catalog.AnonymousLeftBehind(move))
			move.Volumes = slices.Concat(r.Volumes, plan.Anonymous)
		}
		err = catalog.Move(move)
		changes = catalog.Changes()
		return err
	}
	if !r.Apply {
		return plan, s.read(ctx, func(tx store.ReadTx) error { return check(tx) })
	}
	apply := func(tx store.WriteTx) error {
		if err := check(tx); err != nil {
			return err
		}
		tx.Add(changes...)
		return nil
	}
	// The target reports what it has received at this very moment. That must not fail a move whose files are all copied.
	if err := s.writeRetrying(ctx, apply); err != nil {
		return nil, err
	}
	s.log.Info("volumes moved", "volumes", r.Volumes, "from", plan.FromHostname, "to", plan.ToHostname)
	return plan, nil
}
