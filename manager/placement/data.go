package placement

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/reason"
)

// Fits implements volumes.Fits. A spec that cannot be honoured is refused by placement itself.
func Fits(spec *swarm.ServiceSpec, node *store.Node) bool {
	if spec == nil {
		return true
	}
	req, err := RequirementsOf(spec)
	return err != nil || req.MatchesAll(new(NodeOf(node)))
}

// binding is what ties a task to a node. The zero value is nothing.
type binding struct {
	node   string
	volume string        // that is there, or that it waits for
	wait   string        // why it can go nowhere
	reason reason.Reason // of wait, if it has one
	shares volumeGroup
}

// bindingOf asks, in this order: the task, the records of its volumes, its volume group, and the homes of volumes that have no record yet.
func bindingOf(view store.ReadTx, catalog *volumes.Catalog, t *store.Task) binding {
	if t.NodeID != "" {
		return binding{node: t.NodeID}
	}
	if at := catalog.Place(t); at.Volume != "" {
		return binding{node: at.Node, volume: at.Volume, wait: at.Wait, reason: at.Reason}
	}
	if shares := volumeGroupOf(view, t); shares.name != "" {
		return binding{shares: shares}
	}
	if svc := view.Service(t.ServiceID); svc != nil {
		for _, name := range store.HomeVolumes(svc, t.Revision) {
			if node := view.VolumeHome(t.ServiceID, t.Slot, name); node != "" {
				return binding{node: node, volume: name}
			}
		}
	}
	return binding{}
}

// moveHomes reports whether a group must wait for the next pass, because the store would refuse its node until its homes have followed its data.
func (w *writer) moveHomes(view store.ReadTx, g *group) bool {
	if g.home == "" || g.err != nil {
		return false
	}
	for _, t := range g.tasks {
		changes, err := volumes.FollowHomes(view, t, g.Node)
		if err != nil {
			g.err = err
			return false
		}
		if changes != nil {
			w.changes = append(w.changes, loop.Change{Txn: &api.Txn{Changes: changes}, Key: store.Key{Kind: store.KindService, ID: g.Service}})
			return true
		}
	}
	return false
}
