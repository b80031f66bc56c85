package placement

import (
	"cmp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/manager/volumes/disks"
	"skein/runtime/reason"
	"skein/scheduler"
)

// Fits implements volumes.Fits. A spec that cannot be honoured is refused by placement itself.
func Fits(spec *swarm.ServiceSpec, node *store.Node) bool {
	if spec == nil {
		return true
	}
	return FitsFunc(spec)(new(NodeOf(node)))
}

// FitsFunc is Fits for a caller that compares many specs with many nodes, and so wants to decode each only once.
func FitsFunc(spec *swarm.ServiceSpec) func(*scheduler.Node) bool {
	req, err := requirementsToStart(spec)
	return func(node *scheduler.Node) bool { return err != nil || req.MatchesAll(node) }
}

// binding is what ties a task to a node. The zero value is nothing.
type binding struct {
	node   string
	volume string        // that is there, or that it waits for
	wait   string        // why it can go nowhere
	reason reason.Reason // of wait, if it has one
	shares volumeGroup
	// avoids has the ids of the nodes that do not reach its cluster volumes, with a space before each; csi: it has some.
	avoids string
	csi    bool
	// diskLimit says why it avoids those nodes.
	diskLimit string
}

// DiskPlace returns where a pending task may go because of its cluster volumes, or why they and its constraints leave it no node.
func DiskPlace(view store.ReadTx, t *store.Task) disks.Place {
	return disks.PlaceWithin(view, t, func(node *store.Node) bool { return Fits(view.Service(t.ServiceID).Revs[t.Revision], node) })
}

func bindingOf(view store.ReadTx, catalog *volumes.Catalog, t *store.Task) binding {
	b, at := localBinding(view, catalog, t), DiskPlace(view, t)
	if b.csi = at.Wait.Why != "" || at.Nodes != nil; !b.csi {
		return b
	}
	b.wait = cmp.Or(b.wait, at.Wait.Why)
	var avoids strings.Builder
	for _, n := range view.Nodes() {
		if !slices.Contains(at.Nodes, n.Id) {
			avoids.WriteString(" " + n.Id)
		}
	}
	b.avoids = avoids.String()
	b.diskLimit = at.Limit
	return b
}

// narrow returns the requirements of a revision with those of the binding.
func (b binding) narrow(of *scheduler.Requirements) *scheduler.Requirements {
	if b.avoids == "" {
		return of
	}
	r := *of
	r.Constraints = slices.Clip(r.Constraints)
	for id := range strings.FieldsSeq(b.avoids) {
		r.Constraints = append(r.Constraints, avoiding(id))
	}
	return &r
}

func avoiding(nodeID string) scheduler.Constraint {
	return scheduler.Constraint{Attribute: "node.id", Value: nodeID, Negated: true}
}

// explain is the function of that name, with the cluster volumes in place of the constraints that narrow has added. No user wrote those.
func (b binding) explain(g *scheduler.Group, list []scheduler.Refusal) explanation {
	added := map[string]bool{}
	for id := range strings.FieldsSeq(b.avoids) {
		added[avoiding(id).String()] = true
	}
	own := slices.DeleteFunc(slices.Clone(list), func(r scheduler.Refusal) bool { return r.Rule == scheduler.Violates && added[r.Name] })
	why := explain(g, own)
	switch {
	case len(own) == len(list):
	case len(own) == 0:
		why.text = "no suitable node (" + b.diskLimit + ")"
	default:
		why.text = strings.TrimSuffix(why.text, ")") + "; " + b.diskLimit + ")"
	}
	return why
}

// localBinding asks, in this order: the task, the records of its volumes, its volume group, and the homes of volumes that have no record yet.
func localBinding(view store.ReadTx, catalog *volumes.Catalog, t *store.Task) binding {
	if t.NodeID != "" {
		return binding{node: t.NodeID}
	}
	if at := catalog.Place(t); at.Volume != "" {
		return binding{node: at.Node, volume: at.Volume, wait: at.Wait, reason: at.Reason}
	}
	if shares := volumeGroupOf(view, catalog, t); shares.Exists() {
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
