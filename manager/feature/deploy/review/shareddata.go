package review

import (
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
)

// sharedVolumeRisks finds the volumes of other stacks that this one begins to write to, as a staging stack does that is deployed from
// production's files.
func (c *Change) sharedVolumeRisks() (risks []project.Risk) {
	if len(c.Plan.Changes) == 0 {
		return nil
	}

	change := c.asSeenByNeighbours()
	before := volumeUses(c.Former.AllSpecs()...)
	for name, use := range volumeUses(c.Target.AllSpecs()...) {
		if !use.written || !use.declared || before[name].written {
			continue
		}

		// A neighbour that calls the volume external has asked for its owner.
		owners := change.neighboursWith(func(spec *swarm.ServiceSpec) bool { return volumeUses(spec)[name].declared })
		if len(owners) > 0 {
			risks = append(risks, project.Risk{
				Name:  name,
				Cause: fmt.Sprintf("stack %s would write to volume %s, which has the data of %s", c.Stack, name, change.name(owners)),
				Fix:   "To keep them apart, give the volume another name. If they should share it, declare it external",
			})
		}
	}
	return risks
}

// sharedFolderRisks is sharedVolumeRisks for paths of the nodes.
func (c *Change) sharedFolderRisks() (risks []project.Risk) {
	if len(c.Plan.Changes) == 0 {
		return nil
	}

	change := c.asSeenByNeighbours()
	catalog := volumes.Open(c.Cluster, nil)
	before := writtenPaths(c.Former.AllSpecs()...)
	for path, writers := range writtenPaths(c.Target.AllSpecs()...) {
		if before[path] != nil {
			continue
		}

		owners := change.neighboursWith(func(spec *swarm.ServiceSpec) bool { return writtenPaths(spec)[path] != nil })
		if len(owners) > 0 && mayMeet(c.Cluster, catalog.Data(path), writers) {
			risks = append(risks, project.Risk{
				Name:  path,
				Cause: fmt.Sprintf("stack %s would write to %s, which has the data of %s", c.Stack, path, change.name(owners)),
				Fix:   "To keep them apart, mount a named volume or another folder in its place",
			})
		}
	}
	return risks
}

// writtenPaths returns, by the path of the nodes, the specs that keep data there.
func writtenPaths(specs ...*swarm.ServiceSpec) map[string][]*swarm.ServiceSpec {
	writers := map[string][]*swarm.ServiceSpec{}
	for _, spec := range specs {
		for _, m := range ledger.MountsOfSpec(spec) {
			storage := volume.StorageOf(m)
			path := storage.DataPath()
			if path != "" && !volume.IsTemplate(path) && !volumes.IsDispensable(spec, storage, m.Target) {
				writers[path] = append(writers[path], spec)
			}
		}
	}
	return writers
}

// mayMeet reports whether one of some services may run where a folder is. A folder without copies may be on a share that all nodes have.
func mayMeet(tx store.ReadTx, copies []*volumes.Copy, specs []*swarm.ServiceSpec) bool {
	isInReach := func(cp *volumes.Copy) bool {
		node := tx.Node(cp.Node)
		return node != nil && slices.ContainsFunc(specs, func(spec *swarm.ServiceSpec) bool { return placement.Fits(spec, node) })
	}
	return len(copies) == 0 || slices.ContainsFunc(copies, isInReach)
}
