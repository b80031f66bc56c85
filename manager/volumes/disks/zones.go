package disks

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api/volume"
	"skein/manager/store"
)

// A zone is what CSI calls a topology: the nodes whose driver reports the same segments.

// MayRun reports whether the tasks of a service may run on a node, leaving aside their cluster volumes.
type MayRun func(*store.Service, *store.Node) bool

func inZone(zone docker.Topology, node map[string]string) bool {
	for key, value := range zone.Segments {
		if node[key] != value {
			return false
		}
	}
	return true
}

// ZonesForCreation returns what the driver is told about where to create the volume. Drivers take the first preferred zone, so those come
// first in which its services may run. ready is false if the driver runs in no such zone yet: a disk can never leave the one that it gets.
func (d *Disk) ZonesForCreation(tx store.ReadTx, mayRun MayRun) (zones docker.TopologyRequirement, ready bool) {
	if asked := d.ClusterVolumeSpec.AccessibilityRequirements; asked != nil {
		zones = *asked
	}
	if len(zones.Preferred) > 0 {
		return zones, true
	}
	plugins := slices.DeleteFunc(Running(tx, d.Driver, ""), func(p Plugin) bool { return p.OnNode == nil || len(p.OnNode.Topology) == 0 })
	named := len(zones.Requisite) > 0
	if !named {
		// All zones stay allowed, so that a driver which is asked again finds the disk that it has made before.
		zones.Requisite = zonesOf(plugins)
	}
	users := d.Users(tx)
	if len(users) == 0 || len(zones.Requisite) == 0 {
		return zones, true
	}

	score := func(zone docker.Topology) (best int) {
		for _, p := range plugins {
			if inZone(zone, p.OnNode.Topology) {
				best = max(best, d.scoreNode(tx, p, users, mayRun))
			}
		}
		return best
	}
	zones.Preferred = slices.DeleteFunc(slices.Clone(zones.Requisite), func(zone docker.Topology) bool { return score(zone) == 0 })
	slices.SortStableFunc(zones.Preferred, func(a, b docker.Topology) int { return cmp.Compare(score(b), score(a)) })
	return zones, named || len(zones.Preferred) > 0
}

// zonesOf returns the zones of some plugins, in an order that is the same for all volumes of a task.
func zonesOf(plugins []Plugin) (zones []docker.Topology) {
	for _, p := range plugins {
		known := slices.ContainsFunc(zones, func(zone docker.Topology) bool { return maps.Equal(zone.Segments, p.OnNode.Topology) })
		if !known {
			zones = append(zones, docker.Topology{Segments: p.OnNode.Topology})
		}
	}
	return zones
}

// scoreNode says how well the node of a plugin suits the services of the volume, 0 if it suits none.
func (d *Disk) scoreNode(tx store.ReadTx, p Plugin, users []string, mayRun MayRun) (score int) {
	node := tx.Node(p.Node)
	for _, name := range users {
		svc := tx.ServiceByName(name)
		if mayRun(svc, node) && d.othersReach(tx, svc, p.OnNode.Topology) {
			score += 2
		}
	}
	// Among nodes that suit as many services, one that takes tasks now is better.
	if score > 0 && node.Availability == "active" {
		score++
	}
	return score
}

// othersReach reports whether a node can have the other cluster volumes that a service names.
func (d *Disk) othersReach(tx store.ReadTx, svc *store.Service, node map[string]string) bool {
	for _, m := range volume.ClusterMounts(svc.Spec.TaskTemplate.ContainerSpec) {
		other := Disks.Get(tx, m.Source)
		sameDriver := other.Version != 0 && other.Value.Driver == d.Driver // Another driver has segments of its own.
		if sameDriver && other.Name != d.Name && !other.Value.Reaches(node) {
			return false
		}
	}
	return true
}

// whereabouts says which zones have the volume, "" if it has no zones.
func (d *Disk) whereabouts() string {
	var zones []string
	for _, zone := range d.Info.AccessibleTopology {
		var segments []string
		for _, key := range slices.Sorted(maps.Keys(zone.Segments)) {
			segments = append(segments, key+"="+zone.Segments[key])
		}
		zones = append(zones, strings.Join(segments, ","))
	}
	if len(zones) == 0 {
		return ""
	}
	return fmt.Sprintf("cluster volume %s is in the zone %s", d.Name, strings.Join(zones, " and "))
}

// PlaceWithin is PlaceOf for a task that may run only on some nodes. If its volumes reach none of them, it says so.
func PlaceWithin(tx store.ReadTx, t *store.Task, allowed func(*store.Node) bool) Place {
	p := PlaceOf(tx, t)
	if p.Nodes == nil || t.NodeID != "" || !slices.ContainsFunc(tx.Nodes(), allowed) {
		return p // The volumes are not what keeps it from running, or it has its node.
	}
	for _, w := range Wants(tx, t) {
		doc, _ := find(tx, w) // PlaceOf has found all.
		d := &doc.Value
		if d.whereabouts() == "" || d.mayReachAny(tx, allowed) {
			continue
		}
		return Place{Wait: d.blocked("%s, where the service may run on no node: let it run there, or copy the data to a volume in another zone", d.whereabouts())}
	}
	return p
}

// mayReachAny reports whether one of some nodes is in a zone of the volume, even if it is down for now.
func (d *Disk) mayReachAny(tx store.ReadTx, allowed func(*store.Node) bool) bool {
	return slices.ContainsFunc(Plugins.List(tx, d.Driver+"/"), func(doc store.Document[Plugin]) bool {
		p, node := doc.Value, tx.Node(doc.Value.Node)
		return node != nil && p.OnNode != nil && d.Reaches(p.OnNode.Topology) && allowed(node)
	})
}
