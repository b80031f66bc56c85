package volumes

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/loop"
	"skein/manager/store"
)

// The store gives each named volume of a slot a home where the slot's first task is placed, and refuses other nodes for it from then on. So
// homes are kept true. They are also all that the first releases stored of volumes, and stand in for a node's report until it sends one.

// adoptHomes records the volumes of a slot whose home is a node that has not reported. It returns whether there was one that had no record.
func (c *Catalog) adoptHomes(svc *store.Service, slot uint64) (adopted bool) {
	for _, n := range Needs(svc.Spec, svc.Id, slot) {
		node := c.tx.VolumeHome(svc.Id, slot, n.source)
		// A node that reports says by itself what it has.
		if node == "" || c.hasEverReported(node) {
			continue
		}
		isTemplate := strings.Contains(n.source, "{{")
		if isTemplate || roams(svc) || !c.hasRun(svc, slot) {
			continue
		}
		if slices.ContainsFunc(c.Data(n.Name), func(cp *Copy) bool { return slices.Contains(cp.Users[svc.Name], slot) }) {
			continue
		}
		cp := c.On(n.Name, node)
		if cp == nil {
			cp = &Copy{Name: n.Name, Kind: volume.Named, Stack: n.stack, Node: node, State: volume.Ready, Unchecked: true, Size: -1}
		}
		if cp.State != volume.Spare {
			c.addUser(cp, svc.Name, slot)
			adopted = true
		}
	}
	return adopted
}

// hasRun reports whether a slot may have written something: one of its tasks has started, or it has none left that could tell.
func (c *Catalog) hasRun(svc *store.Service, slot uint64) bool {
	tasks := c.tx.TasksBySlot(svc.Id, slot, "")
	return len(tasks) == 0 || slices.ContainsFunc(tasks, func(t *store.Task) bool { return t.Started != 0 })
}

// adoptHomesOn calls adoptHomes for the homes on a node, or with "" on all nodes, up to the bound of a transaction.
func (c *Catalog) adoptHomesOn(node string) (adopted bool) {
	for _, svc := range c.tx.Services() {
		c.tx.EachVolumeHome(svc.Id, func(slot uint64, _, home string) {
			if (node == "" || home == node) && len(c.changed) < maxChanged {
				adopted = c.adoptHomes(svc, slot) || adopted
			}
		})
	}
	return adopted
}

// homesOf returns stand-ins for the copies of a volume that has no record, such as one with a device.
func (c *Catalog) homesOf(name string) (list []*Copy) {
	if len(c.Data(name)) > 0 {
		return nil
	}
	for _, svc := range c.tx.Services() {
		c.tx.EachVolumeHome(svc.Id, func(_ uint64, volume, home string) {
			if volume == name && !slices.Contains(nodesOf(list), home) {
				list = append(list, &Copy{Name: name, Node: home, Hostname: c.tx.Node(home).GetHostname()})
			}
		})
	}
	return list
}

// ErrTied is the one case in which homes cannot follow: the store moves those of a node together.
var ErrTied = errors.New("where another replica has one of that name: remove the service and create it again, and each replica finds its data")

// FollowHomes returns the changes that let a task be placed on the node of its data, nil if its homes allow that. Tasks that a dead node may
// still run on the former copy are given up.
func FollowHomes(tx store.ReadTx, t *store.Task, node string) ([]*api.Change, error) {
	move := &api.VolumeMove{ToNode: node}
	for _, name := range store.HomeVolumes(tx.Service(t.ServiceID), t.Revision) {
		home := tx.VolumeHome(t.ServiceID, t.Slot, name)
		if home == "" || home == node {
			continue
		}
		// A move has one source, which is the first home that is wrong.
		if move.FromNode == "" || move.FromNode == home {
			move.FromNode = home
			move.Volumes = append(move.Volumes, name)
		}
	}
	if move.FromNode == "" {
		return nil, nil
	}
	services := addTiedVolumes(tx, move)
	changes := []*api.Change{{Kind: &api.Change_MoveVolumes{MoveVolumes: move}}}
	there := tx.TasksByNode(move.FromNode)
	if !isDown(tx.Node(move.FromNode)) {
		err := tx.CheckVolumeMove(move)
		stays := func(o *store.Task) bool {
			return o.ServiceID == t.ServiceID && o.State == api.TaskRunning && o.Desired == api.TaskRunning
		}
		if err != nil && slices.ContainsFunc(there, stays) {
			err = fmt.Errorf("its volume %s has left node %s, %w", move.Volumes[0], tx.Node(move.FromNode).GetHostname(), ErrTied)
		}
		return changes, err
	}
	// The store refuses the move while a task may have the volumes, and a node that is down reports no end. So its tasks are given up first.
	for _, old := range there {
		if old.Live() && services[old.ServiceID] {
			why := fmt.Sprintf("its node is down, and volume %s is on another", move.Volumes[0])
			changes = slices.Insert(changes, 0, Orphan(old, why))
		}
	}
	return changes, nil
}

// addTiedVolumes extends a move by the other volumes of the services that it concerns, since the store moves a service's homes only
// together. It returns the ids of those services.
func addTiedVolumes(tx store.ReadTx, move *api.VolumeMove) map[string]bool {
	services := map[string]bool{}
	for before := 0; before < len(move.Volumes); {
		before = len(move.Volumes)
		for _, svc := range tx.Services() {
			tx.EachVolumeHome(svc.Id, func(_ uint64, name, home string) {
				if home != move.FromNode || services[svc.Id] || !slices.Contains(move.Volumes, name) {
					return
				}
				services[svc.Id] = true
				for _, other := range store.HomeVolumes(svc, svc.Revision) {
					if !slices.Contains(move.Volumes, other) {
						move.Volumes = append(move.Volumes, other)
					}
				}
			})
		}
	}
	return services
}

// Adopter is the controller that records the homes on nodes that have never reported, forgets removed nodes, and puts restored copies in
// the place of theirs. It also sets Copy.HeldSingle where no report does: after an upgrade or a scale-down.
type Adopter struct {
	// unfinished is set if the last step has stopped at the bound of a transaction.
	unfinished bool
}

// Name implements loop.Controller.
func (*Adopter) Name() string { return "volumes" }

// Kinds implements loop.Controller.
func (*Adopter) Kinds() []store.Kind {
	return []store.Kind{store.KindCluster, store.KindNode, store.KindTask}
}

// Step implements loop.Controller.
func (a *Adopter) Step(tx store.ReadTx, dirty loop.Keys, now time.Time) (loop.Changes, time.Time) {
	c := Open(tx, nil)
	gone := map[string]bool{} // by node
	all := a.unfinished || dirty.All
	for _, k := range dirty.Keys {
		switch k.Kind {
		case store.KindCluster: // a transaction was refused
			all = true
		case store.KindNode:
			gone[k.ID] = tx.Node(k.ID) == nil
		default:
			if svc := tx.Service(k.ServiceID); svc != nil && k.Slot != 0 && len(c.changed) < maxChanged {
				c.adoptHomes(svc, k.Slot)
				c.markVolumesOfSingle(svc)
			}
		}
	}
	if all {
		c.adoptHomesOn("")
		c.forgetFreeServices()
		for _, svc := range tx.Services() {
			c.markVolumesOfSingle(svc)
		}
		for _, id := range lastReports.Names(tx, "") {
			gone[id] = tx.Node(id) == nil
		}
	}
	nodeRemoved := false
	for _, id := range slices.Sorted(maps.Keys(gone)) {
		if gone[id] {
			c.forgetNode(id)
			nodeRemoved = true
		}
	}
	if all || nodeRemoved {
		c.useAllRestored()
	}
	var again time.Time
	a.unfinished = len(c.changed) >= maxChanged
	if a.unfinished {
		again = now
	}
	if changes := c.Changes(); changes != nil {
		return loop.Changes{{Txn: &api.Txn{Changes: changes}, Key: store.Key{Kind: store.KindCluster}}}, again
	}
	return nil, again
}

// forgetNode drops what is known of a removed node, but for the data that tasks must find.
func (c *Catalog) forgetNode(id string) {
	for _, cp := range c.OfNode(id) {
		if len(c.changed) >= maxChanged {
			return
		}
		if !cp.counts() {
			c.drop(cp)
		}
	}
	if c.hasEverReported(id) {
		c.more = append(c.more, lastReports.Delete(id))
	}
}
